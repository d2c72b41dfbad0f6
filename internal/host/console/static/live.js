// Keeps the page current. It patches the document instead of replacing it, so scroll position, focus, selection and input survive.

const INTERVAL = 1000;
let latest = 0;
let lastData = new Date();
// Says that this page will get no more data.
let isOver = false;
// The address with what the user has just typed. It can have a password, so only the server's version of it enters the history.
let typed = null;

// Makes node look like fresh. Children are matched by ID if they have one, and otherwise in order.
function patch(node, fresh) {
  if (node.nodeType !== Node.ELEMENT_NODE) {
    if (node.data !== fresh.data) node.data = fresh.data;
    return;
  }
  // data-hold names a checkbox with which the user pauses this part.
  if (node.dataset.hold && document.getElementById(node.dataset.hold).checked) return;
  if ('keep' in node.dataset || node.isEqualNode(fresh)) return;
  for (const name of node.getAttributeNames()) if (!fresh.hasAttribute(name)) node.removeAttribute(name);
  for (const { name, value } of fresh.attributes) if (node.getAttribute(name) !== value) node.setAttribute(name, value);

  const unused = [...node.childNodes];
  const children = [...fresh.childNodes].map((child) => {
    const i = unused.findIndex((old) => old.nodeName === child.nodeName && old.id === child.id);
    if (i < 0) return child;
    const [old] = unused.splice(i, 1);
    patch(old, child);
    return old;
  });
  for (const old of unused) old.remove();
  children.forEach((child, i) => {
    // Moving the element that has the focus would take it away, so its siblings move instead.
    while (child.contains(document.activeElement) && node.childNodes[i] !== child) node.childNodes[i].remove();
    if (node.childNodes[i] !== child) node.insertBefore(child, node.childNodes[i] ?? null);
  });
}

function showOffline(cause) {
  const banner = document.getElementById('offline');
  banner.querySelector('b').textContent = cause;
  banner.querySelector('time').textContent = lastData.toTimeString().slice(0, 8);
  banner.hidden = false;
}

// Returns the status and the last URL of a response, and its HTML if it is no error. Without a response, the result is empty.
const load = (address, options) =>
  fetch(address, options)
    .then(async (response) => ({ status: response.status, url: response.url, html: response.ok && (await response.text()) }))
    .catch(() => ({}));

export async function refresh() {
  const request = ++latest;
  const { status, url, html } = await load(typed ?? location.href, { signal: AbortSignal.timeout(10_000) });
  if (request !== latest || isOver) return;
  if (!html) {
    isOver = status === 401; // Only a new process does not know the cookie.
    return showOffline(isOver ? 'The console has restarted.' : 'The console has stopped.');
  }
  if (typed) history.replaceState(null, '', url);
  typed = null;
  document.getElementById('offline').hidden = true;
  lastData = new Date();
  const fresh = new DOMParser().parseFromString(html, 'text/html');
  document.body.dataset.csrf = fresh.body.dataset.csrf;
  for (const id of ['nav', 'status', 'main']) patch(document.getElementById(id), fresh.getElementById(id));
}

// A live form applies its fields to the address as the user types, and returns to the first page.
function apply(form) {
  const url = new URL(location);
  for (const name of ['page', 'cooldowns']) url.searchParams.delete(name);
  for (const [name, value] of new FormData(form)) {
    if (value) url.searchParams.set(name, value);
    else url.searchParams.delete(name);
  }
  typed = url;
  refresh();
}

for (const type of ['input', 'submit']) {
  addEventListener(type, (event) => {
    const form = event.target.closest('form[data-live]');
    if (!form) return;
    event.preventDefault();
    apply(form);
  });
}

// Tabs and sort headers keep the focus too. They are ordinary links when opened in another tab.
addEventListener('click', (event) => {
  const link = event.target.closest(':is(.tabs, th) a[href]');
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  typed = null;
  history.replaceState(null, '', link.href);
  refresh();
});

async function poll() {
  if (!document.hidden) await refresh();
  if (!isOver) schedule();
}

// Puts the summary of a run above the last data. The console stops once it has sent that summary.
async function awaitEnding() {
  // A page that the user has left may stay in the browser's cache, and would keep its connection.
  const leaving = new AbortController();
  addEventListener('pagehide', () => leaving.abort(), { once: true });
  const { html } = await load(`${document.body.dataset.home}/ending`, { signal: leaving.signal });
  if (!html) return;

  isOver = true;
  showOffline('The page below is from before the end.');
  document.getElementById('offline').before(new DOMParser().parseFromString(html, 'text/html').getElementById('ending'));
  document.getElementById('down')?.remove();
  // No other page can load any more, and the browser would drop this one for its error page.
  for (const link of document.querySelectorAll('a[href]')) link.removeAttribute('href');
  for (const control of document.querySelectorAll('main :is(button, input, select)')) control.disabled = true;
  scrollTo(0, 0);
}

function schedule() {
  setTimeout(poll, document.getElementById('loading') ? INTERVAL / 4 : INTERVAL);
}

schedule();
if ('run' in document.body.dataset) addEventListener('pageshow', awaitEnding);
