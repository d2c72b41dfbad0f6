// Sends actions with the CSRF token, asks before destructive ones, and handles the password on the Connect page.
import { refresh } from './live.js';

const element = (id) => document.getElementById(id);
let toastTimer;

function toast(text, tone) {
  Object.assign(element('toast'), { textContent: text, className: tone });
  clearTimeout(toastTimer);
  toastTimer = setTimeout(() => (element('toast').textContent = ''), tone === 'bad' ? 15_000 : 4000);
}

async function post(url, body) {
  const advice = element('offline').querySelector('span').textContent;
  const response = await fetch(url, { method: 'POST', body, headers: { 'X-CSRF-Token': document.body.dataset.csrf } }).catch(() => {
    throw new Error(`The console has stopped. ${advice}`);
  });
  if (response.status === 401) throw new Error(`The console has restarted. ${advice}`);
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text;
}

const fetchPassword = () => post(`${document.body.dataset.home}/connect/password`);

function confirmed(question, consequence, verb) {
  const dialog = element('confirm');
  element('question').textContent = question;
  element('consequence').textContent = consequence;
  dialog.querySelector('.primary').textContent = verb;
  dialog.returnValue = '';
  dialog.showModal();
  return new Promise((resolve) => (dialog.onclose = () => resolve(dialog.returnValue === 'yes')));
}

async function submit(form) {
  // The page keeps refreshing behind the dialog, so everything is read from the form first.
  const { action, dataset: { confirm, consequence } } = form;
  const body = new URLSearchParams(new FormData(form));
  // A number field accepts spellings such as 1e1 and 10.0, but the server takes only digits.
  for (const input of form.querySelectorAll('input[type=number]')) body.set(input.name, input.valueAsNumber);
  const question = confirm?.replace('{replicas}', body.get('replicas'));
  if (question && !(await confirmed(question, consequence, form.querySelector('button').textContent))) return form.reset();
  toast(await post(action, body), 'ok');
  await refresh();
  form.reset();
}

async function togglePassword(button) {
  const mark = element('snippet').querySelector('mark');
  const show = !('keep' in mark.dataset);
  mark.textContent = show ? await fetchPassword() : 'PASSWORD';
  button.textContent = show ? 'Hide password' : 'Show password';
  for (const node of [mark, button]) node.toggleAttribute('data-keep', show);
}

async function copy() {
  if (!navigator.clipboard) throw new Error('The browser allows copying only on localhost. Select the text instead.');
  const snippet = element('snippet').cloneNode(true);
  if (element('reveal')) snippet.querySelector('mark').textContent = await fetchPassword();
  await navigator.clipboard.writeText(snippet.textContent);
  toast('Copied.', 'ok');
}

const report = (error) => toast(error.message, 'bad');

addEventListener('submit', (event) => {
  if (event.target.method !== 'post') return;
  event.preventDefault();
  submit(event.target).catch(report);
});

addEventListener('click', ({ target }) => {
  if (target.id === 'reveal') togglePassword(target).catch(report);
  if (target.id === 'copy') copy().catch(report);
});
