// Keeps the page current. It patches the document instead of replacing it, so scroll position, focus, selection and input survive.

const INTERVAL = 1000;
let latest = 0;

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

export async function refresh() {
  const request = ++latest;
  const html = await fetch(location.href, { signal: AbortSignal.timeout(10_000) })
    .then((response) => (response.ok ? response.text() : null))
    .catch(() => null);
  if (request !== latest) return;
  document.getElementById('offline').hidden = html !== null;
  if (html === null) return;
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
  history.replaceState(null, '', url);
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
  const link = event.target.closest('.tabs a, th a');
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  history.replaceState(null, '', link.href);
  refresh();
});

async function poll() {
  if (!document.hidden) await refresh();
  schedule();
}

function schedule() {
  setTimeout(poll, document.getElementById('loading') ? INTERVAL / 4 : INTERVAL);
}

schedule();
