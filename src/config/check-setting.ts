import { fileSettings } from './agent.ts';
import { wrong, type About, type Field, type Finding } from './field.ts';

/** Checks `value` for a setting of the agent's file (`postgresql.listen`); null = it is allowed, else what would be. */
export function mistakeIn(name: string, value: unknown): string | null {
  const path = name.split('.');
  const findings: Finding[] = [];
  const read = fieldAt(path)(value, { path, secret: false, report: (finding) => findings.push(finding) });
  return read === wrong ? (findings[0]?.allowed ?? 'another value') : null;
}

function fieldAt(path: readonly string[]): Field<unknown> {
  const last = path.at(-1) ?? '';
  const around = path.slice(0, -1).reduce<About | undefined>((at, key) => at?.shape?.[key]?.about, fileSettings);
  const field = around?.shape?.[last];
  if (field === undefined) throw new Error(`the agent's file has no setting ${path.join('.')}`);
  return field;
}
