import type { Page } from 'playwright-core';

/** As text, because the tests are compiled without the types of a browser. */
const findFlaws = `(() => {
  const flaws = [];
  const report = (flaw, element) => flaws.push(flaw + ': ' + element.innerText.slice(0, 60));
  const shown = (selector) => [...document.querySelectorAll(selector)].filter((element) => element.checkVisibility());
  const { scrollWidth, clientWidth } = document.documentElement;
  if (scrollWidth > clientWidth) report('the page scrolls sideways', document.body);
  for (const paragraph of shown('p'))
    if (paragraph.innerText.length > 40 && paragraph.offsetWidth < 200) report('too narrow to read', paragraph);
  for (const box of shown('.member, .tasks > li, #outlook p'))
    if (box.scrollWidth > box.clientWidth) report('overflows its box', box);
  for (const task of shown('.tasks > li'))
    if (new Set([...task.children].map(({ offsetLeft }) => offsetLeft)).size > 1) report('not in one column', task);
  return flaws;
})()`;

/** What makes the page hard to read at its present width. */
export function layoutFlaws(page: Page): Promise<readonly string[]> {
  return page.evaluate(findFlaws);
}
