// The keyboard: digits select a page, / filters, the arrows and Enter open a row, Escape goes back.
import { $ } from './player/dom.js';
import { route, withStream } from './route.js';
import { stepRows } from './streams.js';

// go draws at once, so that the next key finds the new page.
function go(hash) {
  if (hash === location.hash) return;
  history.pushState(null, '', hash);
  dispatchEvent(new Event('hashchange'));
}

function step(rows) {
  if ($('list')) return stepRows(rows);
  const all = [...$('page').querySelectorAll('tbody tr:has(a)')];
  const from = all.indexOf(document.activeElement.closest('tr'));
  return all[from < 0 ? 0 : from + rows]?.querySelector('a').focus();
}

function focusFilter() {
  go($('filter') ? withStream('') : '#streams');
  $('filter')?.focus();
  $('filter')?.select();
}

function commandOf({ key, target }) {
  if (target.id === 'filter') {
    return { ArrowDown: () => step(0), Enter: () => { step(0); document.activeElement.click(); }, Escape: () => target.blur() }[key];
  }
  if (key === 'Escape') return route().stream && (() => go(withStream('')));
  if (target.matches('input, select')) return null;
  if (key === '/') return focusFilter;
  const tab = document.querySelectorAll('nav a')[Number(key) - 1];
  if (tab) return () => go(tab.hash);
  const rows = { ArrowDown: 1, ArrowUp: -1, ...$('list') && { PageDown: 15, PageUp: -15 } }[key];
  return rows && !target.closest('aside') && (() => step(rows));
}

export function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing || $('dialog').open) return;
  const command = commandOf(event);
  if (!command) return;
  event.preventDefault();
  command();
}
