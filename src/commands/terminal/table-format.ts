import { printable } from '../../base/printable.ts';
import { yamlText } from '../../config/yaml/output.ts';
import type { Format } from '../arguments/display-options.ts';
import { tableLines, textOf, type Cell, type Fitting, type Table } from './table.ts';

/**
 * A table for a person, or for programs: then without title and colours, and in JSON and YAML without cells that are an empty
 * text. `delimiter`: between the cells of `tsv`.
 */
export function formatted(table: Table, format: Format, fitting: Fitting, delimiter = '\t'): readonly string[] {
  if (format === 'pretty') return tableLines(table, fitting);
  const names = table.columns.map(({ name }) => name);
  if (format === 'tsv')
    return [names, ...table.rows.map((row) => row.map(textOf))].map((cells) => cells.map(printable).join(delimiter));
  const records = table.rows.map((row) =>
    Object.fromEntries(names.flatMap((name, at) => (row[at] === '' ? [] : [[name, valueOf(row[at] ?? '')]]))),
  );
  return [format === 'json' ? JSON.stringify(records, null, 2) : yamlText(records)];
}

function valueOf(cell: Cell): unknown {
  if (typeof cell !== 'object') return cell;
  return cell.value === undefined ? cell.text : cell.value;
}
