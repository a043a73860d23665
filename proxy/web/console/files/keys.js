// The keyboard: digits select a page, / filters, the arrows and Enter open a row, Escape goes back.
import { $ } from './player/dom.js';
import { route, withStream } from './route.js';
import { showsStreams, stepRows } from './streams.js';

export const tabs = () => /** @type {NodeListOf<HTMLAnchorElement>} */ (document.querySelectorAll('nav a'));

// go draws at once, so that the next key finds the new page.
/** @type {(hash: string) => void} */
function go(hash) {
  if (hash === location.hash) return;
  history.pushState(null, '', hash);
  dispatchEvent(new Event('hashchange'));
}

/** @type {(rows: number) => void} */
function step(rows) {
  if (showsStreams()) return stepRows(rows);
  const all = [...$('page').querySelectorAll('tbody tr:has(a)')];
  const from = all.findIndex((row) => row === document.activeElement?.closest('tr'));
  return all[from < 0 ? 0 : from + rows]?.querySelector('a')?.focus();
}

function focusFilter() {
  go($('filter') ? withStream('') : '#streams');
  $('filter')?.focus();
  $('filter')?.select();
}

function openFirstRow() {
  step(0);
  if (document.activeElement instanceof HTMLElement) document.activeElement.click();
}

/** @type {(key: string, target: HTMLElement) => (() => void) | undefined} */
function commandOf(key, target) {
  if (target.id === 'filter') {
    /** @type {Record<string, () => void>} */
    const commands = { ArrowDown: () => step(0), Enter: openFirstRow, Escape: () => target.blur() };
    return commands[key];
  }
  if (key === 'Escape') return route().stream ? () => go(withStream('')) : undefined;
  if (target.matches('input, select')) return undefined;
  if (key === '/') return focusFilter;
  const tab = tabs()[Number(key) - 1];
  if (tab) return () => go(tab.hash);
  const rows = { ArrowDown: 1, ArrowUp: -1, ...showsStreams() && { PageDown: 15, PageUp: -15 } }[key];
  return rows && !target.closest('aside') ? () => step(rows) : undefined;
}

/** @type {(event: KeyboardEvent) => void} */
export function onKey(event) {
  if (event.ctrlKey || event.metaKey || event.altKey || event.isComposing || $('dialog').open) return;
  const command = commandOf(event.key, /** @type {HTMLElement} */ (event.target));
  if (!command) return;
  event.preventDefault();
  command();
}
