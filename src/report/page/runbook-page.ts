import { symptoms } from '../../domain/runbook/symptoms.ts';
import { runbookCodes } from '../manual/runbook.ts';
import { html, type Html, prose } from './html.ts';
import { entryOn } from './runbook.ts';

/** The runbook's index by symptom. Each code links to its entry on the same page. */
const symptomIndex: Html = html`<nav aria-labelledby="by-symptom">
  <h2 id="by-symptom">Index by symptom</h2>
  ${symptoms.map(
    ({ sign, check, codes }) =>
      html`<p>
        <strong>${prose(sign)}.</strong> Check first: ${prose(check)}.<br />
        ${codes.map((code, at) => html`${at === 0 ? null : ', '}<a href="#${code}">${code}</a>`)}
      </p>`,
  )}
</nav>`;

/** The runbook for browsers. Alerts link to its entries, because a person who is woken by one does not have the documents at hand. */
export const runbookPage = (): string =>
  html`<!doctype html>
    <html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width, initial-scale=1" />
        <meta name="color-scheme" content="light dark" />
        <title>slotkeeper runbook</title>
        <link rel="icon" href="page/icon.svg" />
        <link rel="stylesheet" href="page/style.css" />
      </head>
      <body>
        <main class="runbook">
          <h1>Runbook</h1>
          <p><a href=".">Cluster status</a></p>
          ${symptomIndex}
          ${runbookCodes.map(
            (code) =>
              html`<section id="${code}">
                <h2>${code}</h2>
                ${entryOn(code)}
              </section>`,
          )}
        </main>
      </body>
    </html>`.text;
