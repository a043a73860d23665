// Helpers that create and update elements.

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
// one in its position.
export function show(element, ...children) {
  const next = element.cloneNode(false);
  next.append(...children.flat(Infinity).filter((child) => child != null && child !== false));
  const active = document.activeElement;
  const place = targets(element).indexOf(active);
  renew(element, next);
  if (place < 0 || active.isConnected) return;
  const now = targets(element);
  const away = (other) => (does(other) === does(active) ? 0 : now.length) + Math.abs(now.indexOf(other) - place);
  now.toSorted((a, b) => away(a) - away(b))[0]?.focus({ preventScroll: true });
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

// table makes a table of columns [title, class, cell(row)].
export function table(caption, columns, rows) {
  return h('table', { 'aria-label': caption },
    h('thead', null, h('tr', null, columns.map(([title, kind]) => h('th', { class: kind, scope: 'col' }, title)))),
    h('tbody', null, rows.length === 0 && h('tr', null, h('td', { colspan: columns.length, class: 'soft' }, 'none')),
      rows.map((row) => h('tr', null, columns.map(([, kind, cell]) => h('td', { class: kind }, cell(row)))))));
}

// state shows one word with its colour.
export function state(word) {
  const tone = { up: 'good', alive: 'good', live: 'good', draining: 'warn', down: 'bad', failed: 'bad' }[word] ?? 'idle';
  return h('span', { class: `state ${tone}` }, word);
}
