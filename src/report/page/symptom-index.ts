import { symptoms } from '../../domain/runbook/symptoms.ts';
import { html, prose, type Html } from './html.ts';

/** The runbook's index by symptom. Each code links to its entry on the same page. */
export const symptomIndex: Html = html`<nav aria-labelledby="by-symptom">
  <h2 id="by-symptom">Index by symptom</h2>
  ${symptoms.map(
    ({ sign, check, codes }) =>
      html`<p>
        <strong>${prose(sign)}.</strong> Check first: ${prose(check)}.<br />
        ${codes.map((code, at) => html`${at === 0 ? null : ', '}<a href="#${code}">${code}</a>`)}
      </p>`,
  )}
</nav>`;
