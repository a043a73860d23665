// Helpers that create and update elements.

export const $ = (id) => document.getElementById(id);

// h makes an element: h('td', {class: 'number'}, 'text', child). Properties that
// begin with "on" are listeners.
export function h(tag, properties, ...children) {
  return fill(document.createElement(tag), properties, children);
}

// svg is h for drawings.
export function svg(tag, properties, ...children) {
  return fill(document.createElementNS('http://www.w3.org/2000/svg', tag), properties, children);
}

function fill(element, properties, children) {
  for (const [name, value] of Object.entries(properties ?? {})) {
    if (name.startsWith('on')) element.addEventListener(name.slice(2), value);
    else if (value === true) element.setAttribute(name, '');
    else if (value !== false && value != null) element.setAttribute(name, value);
  }
  element.append(...children.flat(Infinity).filter((child) => child != null && child !== false));
  return element;
}

// show replaces an element's children. Unchanged nodes stay, with their focus and selection. If the
// focused link or button is removed, the focus moves to the nearest equivalent one, or else to the
// one in its position. A node that stays keeps its listeners, so give a button an id that names
// what it acts on.
export function show(element, ...children) {
  const next = fill(element.cloneNode(false), null, children);
  const active = document.activeElement;
  const place = targets(element).indexOf(active);
  renew(element, next);
  if (place < 0 || active.isConnected) return;
  const now = targets(element);
  const away = (other) => (does(other) === does(active) ? 0 : now.length) + Math.abs(now.indexOf(other) - place);
  [...now].sort((a, b) => away(a) - away(b))[0]?.focus({ preventScroll: true });
}

const targets = (element) => [...element.querySelectorAll('a, button')];
const does = (target) => target.id || target.getAttribute('href');

// renew updates an element to match next, and consumes next.
function renew(element, next) {
  if (element.isEqualNode(next)) return;
  const shell = (node) => node.cloneNode(false);
  if (element.nodeType !== Node.ELEMENT_NODE || !shell(element).isEqualNode(shell(next))) {
    element.replaceWith(next);
    return;
  }
  const olds = [...element.childNodes], news = [...next.childNodes];
  news.forEach((child, i) => (i < olds.length ? renew(olds[i], child) : element.append(child)));
  olds.slice(news.length).forEach((child) => child.remove());
}

// copyable shows code with a button that copies it. tag is code or pre.
export const copyable = (name, text, tag = 'code') => h('div', { class: 'copyable' },
  h(tag, null, text), h('button', { type: 'button', 'aria-label': `Copy ${name}`, onclick: ({ target }) => copy(target) }, 'Copy'));

async function copy(button) {
  try {
    await navigator.clipboard.writeText(button.previousSibling.textContent);
  } catch { // the clipboard API exists only on https and localhost
    getSelection().selectAllChildren(button.previousSibling);
    document.execCommand('copy');
  }
  button.textContent = 'Copied';
  setTimeout(() => { button.textContent = 'Copy'; }, 1500);
}
