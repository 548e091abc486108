/**
 * Makes `old` look like `wanted`, and changes no more than necessary: what a person has opened, selected or moved to
 * stays as it is. Elements with an id are matched by that id.
 */
export function morph(old: Element, wanted: Element): void {
  if (isInUse(old)) return;
  for (const { name } of [...old.attributes])
    // The reader opens and closes details; an update leaves them as they are.
    if (name !== 'open' && !wanted.hasAttribute(name)) old.removeAttribute(name);
  for (const { name, value } of wanted.attributes) if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  morphChildren(old, wanted);
}

export function morphChildren(old: Element, wanted: Element): void {
  let next = old.firstChild;
  for (const child of [...wanted.childNodes]) {
    const match = next === null ? null : matchFor(child, next);
    if (match === null) {
      old.insertBefore(child, next);
      continue;
    }
    // The nodes in between are not in `wanted`.
    while (next !== null && next !== match) next = remove(next);
    if (match instanceof Element && child instanceof Element) morph(match, child);
    else if (match.nodeValue !== child.nodeValue) match.nodeValue = child.nodeValue;
    next = match.nextSibling;
  }
  while (next !== null) next = remove(next);
}

/** The node at or after `from` that stands for `wanted`; one without an id is only looked for in its place. */
function matchFor(wanted: Node, from: ChildNode): ChildNode | null {
  const id = idOf(wanted);
  // The parser drops the white space at the start of an update, but not that of the first page.
  if (wanted instanceof Element && from instanceof Text && from.data.trim() === '' && from.nextSibling !== null)
    return matchFor(wanted, from.nextSibling);
  if (id === '') return from.nodeName === wanted.nodeName && idOf(from) === '' ? from : null;
  for (let node: ChildNode | null = from; node !== null; node = node.nextSibling) if (idOf(node) === id) return node;
  return null;
}

function idOf(node: Node): string {
  return node instanceof Element ? node.id : '';
}

function remove(node: ChildNode): ChildNode | null {
  const next = node.nextSibling;
  if (!isInUse(node)) node.remove();
  return next;
}

/** True for an open dialog: somebody is filling it in, or reading the result. */
function isInUse(node: Node): boolean {
  return node instanceof HTMLDialogElement && node.open;
}
