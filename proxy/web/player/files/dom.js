// Helpers that create and update elements.

/** @type {<Id extends keyof Elements>(id: Id) => Elements[Id]} */
export const $ = (id) => /** @type {Elements[typeof id]} */ (document.getElementById(id));

// h makes an element: h('td', {class: 'number'}, 'text', child). Properties that
// begin with "on" are listeners.
/** @type {<Tag extends keyof HTMLElementTagNameMap>(tag: Tag, properties: Properties<HTMLElementTagNameMap[Tag]> | null, ...children: Child[]) => HTMLElementTagNameMap[Tag]} */
export function h(tag, properties, ...children) {
  return fill(document.createElement(tag), properties, children);
}

// svg is h for drawings.
/** @type {(tag: keyof SVGElementTagNameMap, properties: Properties<SVGElement>, ...children: Child[]) => SVGElement} */
export function svg(tag, properties, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), properties, children);
}

/** @type {<E extends Element>(element: E, properties: Properties<E> | null, children: Child[]) => E} */
function fill(element, properties, children) {
  for (const [name, value] of Object.entries(properties ?? {})) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), /** @type {EventListener} */ (value));
    else if (value === true) element.setAttribute(name, '');
    else if (value !== false && value != null) element.setAttribute(name, String(value));
  }
  append(element, children);
  return element;
}

/** @type {(element: Element, child: Child) => void} */
function append(element, child) {
  if (Array.isArray(child)) child.forEach((each) => append(element, each));
  else if (child != null && child !== false) element.append(child);
}

// show replaces an element's children. Unchanged nodes stay, with their focus and selection. If the
// focused link or button is removed, the focus moves to the nearest equivalent one, or else to the
// one in its position. A node that stays keeps its listeners, so give a button an id that names
// what it acts on.
/** @type {(element: HTMLElement, ...children: Child[]) => void} */
export function show(element, ...children) {
  const next = fill(/** @type {HTMLElement} */ (element.cloneNode(false)), null, children);
  const before = targets(element);
  const place = before.findIndex((target) => target === document.activeElement);
  const active = before[place];
  renew(element, next);
  if (place < 0 || active.isConnected) return;
  const now = targets(element);
  /** @type {(other: HTMLElement) => number} */
  const away = (other) => (does(other) === does(active) ? 0 : now.length) + Math.abs(now.indexOf(other) - place);
  [...now].sort((a, b) => away(a) - away(b))[0]?.focus({ preventScroll: true });
}

/** @type {(element: HTMLElement) => HTMLElement[]} */
const targets = (element) => [.../** @type {NodeListOf<HTMLElement>} */ (element.querySelectorAll('a, button'))];
/** @type {(target: HTMLElement) => string | null} */
const does = (target) => target.id || target.getAttribute('href');

// renew updates an element to match next, and consumes next.
/** @type {(element: ChildNode, next: ChildNode) => void} */
function renew(element, next) {
  if (element.isEqualNode(next)) return;
  /** @type {(node: Node) => Node} */
  const shell = (node) => node.cloneNode(false);
  if (element.nodeType !== Node.ELEMENT_NODE || !shell(element).isEqualNode(shell(next))) {
    element.replaceWith(next);
    return;
  }
  const olds = [...element.childNodes], news = [...next.childNodes];
  news.forEach((child, i) => (i < olds.length ? renew(olds[i], child) : element.appendChild(child)));
  olds.slice(news.length).forEach((child) => child.remove());
}

// copyable shows code with a button that copies it.
/** @type {(name: string, text: string, tag?: 'code' | 'pre') => HTMLElement} */
export const copyable = (name, text, tag = 'code') => h('div', { class: 'copyable' },
  h(tag, null, text), h('button', { type: 'button', 'aria-label': `Copy ${name}`, onclick: ({ currentTarget }) => copy(currentTarget) }, 'Copy'));

/** @type {(button: HTMLButtonElement) => Promise<void>} */
async function copy(button) {
  const code = /** @type {Element} */ (button.previousSibling);
  try {
    await navigator.clipboard.writeText(code.textContent);
  } catch { // the clipboard API exists only on https and localhost
    getSelection()?.selectAllChildren(code);
    document.execCommand('copy');
  }
  button.textContent = 'Copied';
  setTimeout(() => { button.textContent = 'Copy'; }, 1500);
}
