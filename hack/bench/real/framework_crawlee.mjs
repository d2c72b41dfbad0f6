// Crawls the URLs on standard input with Crawlee, and prints each page. Behind epx run, it gets
// no proxies.
import { json } from 'node:stream/consumers';
import { Configuration, HttpCrawler, ProxyConfiguration } from '@crawlee/http';

const settings = await json(process.stdin);

const withoutHTTP2 = (_, options) => { options.http2 = false; };

const alone = () => ({
  proxyConfiguration: new ProxyConfiguration({ proxyUrls: settings.proxies }),
  maxRequestRetries: 10,
  // Through flaky proxies, asking whether the site has HTTP/2 would cost a further connection.
  ...(settings.timeout && { navigationTimeoutSecs: settings.timeout, preNavigationHooks: [withoutHTTP2] }),
});

// These are the settings of docs/guides/clients.md.
const behindGateway = () => ({
  proxyConfiguration: new ProxyConfiguration({ proxyUrls: [process.env.EGRESS_GATEWAY] }),
  navigationTimeoutSecs: 180,
  preNavigationHooks: [withoutHTTP2],
});

const crawler = new HttpCrawler({
  ...(settings.proxies.length > 0 ? alone() : behindGateway()),
  minConcurrency: settings.concurrency,
  maxConcurrency: settings.concurrency,
  autoscaledPoolOptions: { desiredConcurrency: settings.concurrency },
  requestHandler: ({ request, response, body }) => {
    const page = { path: new URL(request.url).pathname, status: response.statusCode, body: body.toString() };
    console.error('response', JSON.stringify(page));
  },
}, new Configuration({ persistStorage: false, containerized: false }));
await crawler.run(settings.urls);
// A connection to a silent proxy outlasts its timeout, and would keep the process running.
process.exit();
