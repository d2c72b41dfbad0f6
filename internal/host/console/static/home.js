// Leads a browser that is signed in from a bookmark or a used link to the console's secret path. Unlike cookies, localStorage is separate for each port.
const { home } = document.body.dataset;
if (home) {
  localStorage.home = home;
} else if (localStorage.home && !location.pathname.startsWith(localStorage.home)) {
  const page = location.pathname === '/login' ? '/' : location.pathname.replace(/^\/s\/[^/]*/, '') + location.search;
  location.replace(localStorage.home + page);
}
