import { runbookCodes } from '../manual/runbook.ts';
import { html } from './html.ts';
import { entryOn } from './runbook.ts';
import { symptomIndex } from './symptom-index.ts';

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
