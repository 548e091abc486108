import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { z } from 'zod';

/** The content of each report, by the name of its file. */
type Reports<Result> = Readonly<Record<string, (results: readonly Result[]) => string>>;

/** results.jsonl has a line for each run, so that an interrupted command can continue. The reports beside it are always current. */
export class ResultFolder<Result> {
  readonly file: string;
  #results: readonly Result[];
  readonly #folder: string;
  readonly #reports: Reports<Result>;

  constructor(folder: string, schema: z.ZodType<Result>, reports: Reports<Result>) {
    mkdirSync(folder, { recursive: true });
    this.file = join(folder, 'results.jsonl');
    this.#folder = folder;
    this.#reports = reports;
    const lines = readFileSync(this.file, { encoding: 'utf8', flag: 'a+' }).split('\n');
    this.#results = lines.flatMap((line, index) => {
      try {
        return line === '' ? [] : [schema.parse(JSON.parse(line))];
      } catch (cause) {
        throw new Error(`line ${index + 1} of ${this.file} is not a result; delete it to repeat that run`, { cause });
      }
    });
    this.#report();
  }

  get results(): readonly Result[] {
    return this.#results;
  }

  add(result: Result): void {
    appendFileSync(this.file, `${JSON.stringify(result)}\n`);
    this.#results = [...this.#results, result];
    this.#report();
  }

  replace(results: readonly Result[]): void {
    writeFileSync(this.file, results.map((result) => `${JSON.stringify(result)}\n`).join(''));
    this.#results = results;
    this.#report();
  }

  #report(): void {
    for (const [name, of] of Object.entries(this.#reports)) writeFileSync(join(this.#folder, name), of(this.#results));
  }
}
