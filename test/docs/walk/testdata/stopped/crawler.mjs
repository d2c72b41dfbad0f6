// This crawler runs until it gets a signal. Only then does it write its output, and connect to its database.
import { appendFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { text } from 'node:stream/consumers';

let isStopping = false;
for (const signal of ['SIGINT', 'SIGTERM']) {
  process.on(signal, () => {
    appendFileSync('signals.log', `Received ${signal}\n`);
    isStopping = true;
  });
}

const items = [];
let pages = 0;

async function work() {
  while (!isStopping) {
    const url = `${process.env.PAGE_URL}?n=${++pages}`;
    try {
      const response = await fetch(url);
      await response.bytes();
      if (!response.ok) continue;
    } catch {
      continue;
    }
    items.push({ url });
    appendFileSync('scraped.txt', `${url}\n`);
  }
}

await Promise.all([work(), work(), work(), work()]);
writeFileSync('items.json', JSON.stringify(items));

// The first connection waits until the database is ready.
for (const rows of ['', JSON.stringify(items)]) {
  await text(connect(process.env.DATABASE_PORT, '127.0.0.1').end(rows));
}
