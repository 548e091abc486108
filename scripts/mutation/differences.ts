// In which test files a mutant makes a difference.
//
// Nearly every test reaches the deciding code, so by Stryker's coverage a surviving mutant would cost the whole suite. But a test
// can only fail if the mutated expression has another value than the original. The code is pure, so the first run can compute both.

import { readFileSync, writeFileSync } from 'node:fs';
import type { MutantCoverage } from '@stryker-mutator/api/core';
import ts from 'typescript';

export class Differences {
  /** The mutants that are compared. Stryker inserts the others as statements. */
  readonly #compared = new Set<string>();
  readonly #byTest = new Map<string, Set<string>>();
  #found: Set<string> | null = null;

  /** Runs the tests on source that makes the comparisons. `files` are Stryker's instrumented copies. */
  async during<T>(files: readonly string[], runTests: () => Promise<T>): Promise<T> {
    Object.assign(globalThis, { compareMutant: this.#compare });
    const sources = new Map(files.map((file) => [file, readFileSync(file, 'utf8')]));
    for (const [file, source] of sources) writeFileSync(file, this.#withComparisons(source));
    try {
      return await runTests();
    } finally {
      this.#found = null;
      for (const [file, source] of sources) writeFileSync(file, source);
    }
  }

  begin(test: string): void {
    this.#found = new Set();
    this.#byTest.set(test, this.#found);
  }

  /** The coverage without the tests in which a mutant has made no difference. */
  narrowed(coverage: MutantCoverage): MutantCoverage {
    const perTest = Object.entries(coverage.perTest).map(([test, hits]) => {
      const mayDiffer = (id: string): boolean => !this.#compared.has(id) || this.#byTest.get(test)?.has(id) === true;
      return [test, Object.fromEntries(Object.entries(hits).filter(([id]) => mayDiffer(id)))] as const;
    });
    return { ...coverage, perTest: Object.fromEntries(perTest) };
  }

  readonly #compare = (id: string, mutated: () => unknown, original: unknown): unknown => {
    const found = this.#found;
    if (found === null || found.has(id)) return original;
    // What the mutated expression calls is not compared.
    this.#found = null;
    try {
      if (!Object.is(mutated(), original)) found.add(id);
    } catch {
      found.add(id);
    }
    this.#found = found;
    return original;
  };

  /** Stryker writes `stryMutAct(ID) ? MUTATED : ORIGINAL`. This wraps each ORIGINAL in a call of `compareMutant`. */
  #withComparisons(source: string): string {
    const tree = ts.createSourceFile('source.ts', source, ts.ScriptTarget.Latest, true);
    const insertions: { readonly at: number; readonly text: string }[] = [];
    const visit = (node: ts.Node): void => {
      if (ts.isConditionalExpression(node)) {
        const id = /^stryMutAct_\w+\("(\d+)"\)$/.exec(node.condition.getText())?.[1];
        if (id !== undefined) {
          this.#compared.add(id);
          const text = `compareMutant("${id}", () => (${node.whenTrue.getText()}), `;
          insertions.push({ at: node.whenFalse.getStart(), text }, { at: node.whenFalse.end, text: ')' });
        }
      }
      ts.forEachChild(node, visit);
    };
    visit(tree);
    const lastFirst = insertions.toSorted((a, b) => b.at - a.at);
    return lastFirst.reduce((code, { at, text }) => code.slice(0, at) + text + code.slice(at), source);
  }
}
