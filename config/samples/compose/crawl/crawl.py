"""Fetch the URLs on the command line. epx run sets the proxy and the CA."""

import sys
from urllib.request import urlopen

for url in sys.argv[1:]:
    with urlopen(url, timeout=180) as response:
        print(response.status, len(response.read()), url)
