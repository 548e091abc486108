import { isCommand, piecesOf } from '../../base/advice.ts';
import { textOf, wordsOf, riskOf, type Advice } from '../../domain/hints/hint.ts';
import { actionsOf, riskSentenceOf } from '../../domain/runbook/entry.ts';
import { entryOf } from '../manual/runbook.ts';
import { html, idOf, prose, type Html, type Part } from './html.ts';

/** A button that shows the runbook's entry of a code; null = there is none. */
export function codeButton(code: string | null): Html | null {
  if (code === null || entryOf(code) === null) return null;
  return html`<button type="button" class="code" popovertarget="${idOf('code', code)}">${code}</button>`;
}

/** What `slotkeeper explain CODE` prints. */
export function entryOn(code: string): Html | null {
  const entry = entryOf(code);
  if (entry === null) return null;
  const { means, byItself, over, details = [] } = entry;
  const points = [
    ['Automatic', byItself],
    ...actionsOf(entry).map((action) => ['Action', wordsOf(action)] as const),
    ['Risk', riskSentenceOf(entry) ?? undefined],
    ['Resolved when', over],
    ...details.map((detail) => ['Detail', detail] as const),
  ] as const;
  return html`<p>${prose(means)}</p>
    <dl>
      ${points.map(([name, text]) =>
        text === undefined
          ? null
          : html`<dt>${name}</dt>
              <dd>${prose(text)}</dd>`,
      )}
    </dl>`;
}

/** The entries that `text` has buttons for, hidden until one is asked for. */
export function entriesFor(codes: ReadonlySet<string>): readonly Html[] {
  return [...codes].sort().flatMap((code) => {
    const entry = entryOn(code);
    return entry === null
      ? []
      : [
          html`<div popover class="card" id="${idOf('code', code)}">
            <h3>${code}</h3>
            ${entry}
          </div>`,
        ];
  });
}

/** The advice on a problem, with a button to copy each command in it. */
export function remedy(fix: Advice | null): Html | null {
  if (fix === null) return null;
  const risk = riskOf(fix);
  const copy = html`<button type="button" class="copy">copy</button>`;
  return html`<p class="remedy">
      ${piecesOf(risk === null ? textOf(fix) : wordsOf(fix)).map((piece) => (piece.isTyped ? html`<code>${piece.text}</code>${isCommand(piece) ? copy : null}` : inLines(piece.text)))}
    </p>
    ${risk === null ? null : html`<p class="remedy"><strong>Risk:</strong> ${risk}</p>`}`;
}

/** Long advice is a procedure, which is easier to follow with a line for each sentence. */
function inLines(words: string): readonly Part[] {
  return words.split(/(?<=\. )(?=[A-Z])/).map((sentence, at) => (at === 0 ? sentence : html`<br />${sentence}`));
}
