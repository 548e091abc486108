import { progressInCluster } from '../../cluster/rebuilding-members.ts';
import { percentOf } from '../../domain/progress.ts';
import { amountText, operationText } from '../words/operations.ts';
import { time } from './figures.ts';
import { html, type Html, idOf } from './html.ts';
import { currentKeys, type Seen } from './seen.ts';

/** A bar for each clone, restore, rewind and upgrade that runs. */
export function progressSection(seen: Seen): Html {
  const keys = currentKeys(seen);
  return html`${(keys === null ? [] : progressInCluster(keys)).map((progress) => {
    const [percent, what] = [percentOf(progress), operationText(progress)];
    return html`<p id="${idOf('progress', progress.member, progress.operation)}">
      <strong>${what}</strong>
      <progress aria-label="${what}" max="100" ${percent === null ? null : html`value="${percent}"`}></progress>
      <span>${amountText(progress)}</span>
      ${progress.atWallMs === undefined ? null : html`<small>as of ${time(progress.atWallMs)}</small>`}
    </p>`;
  })}`;
}
