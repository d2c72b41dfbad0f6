"""The wheel, and the names of the single file that came before it."""

import os
import shutil
import subprocess
import sys
from importlib import metadata
from pathlib import Path

from rig import Case

OLD_SETTINGS = {
    "DOWNLOADER_MIDDLEWARES": {"egress_leases.LeaseMiddleware": 740},
    "EGRESS_TTL": 60,
    "EGRESS_WAIT": 5,
    "EGRESS_PATIENCE": 60,
    "EGRESS_PREFER": "rotation",
    "EGRESS_RESULTS": {"418": "banned"},
    "EGRESS_REQUESTS_PER_LEASE": 1,
}


class Package(Case):
    def test_the_wheel_is_typed_and_needs_only_the_standard_library(self):
        self.assertIn("egress_proxies/py.typed", map(str, metadata.files("egress-proxies")))
        self.assertEqual([r for r in metadata.requires("egress-proxies") if "extra ==" not in r], [])
        subprocess.run([sys.executable, "-S", "-c", "import egress_proxies"], check=True)

    def test_the_old_names_work_from_the_wheel_and_from_the_copied_file(self):
        shutil.copy(Path(__file__).parents[3] / "docs/examples/scrapy/egress_leases.py", self.dir)
        for path in (os.environ["PYTHONPATH"], str(self.dir)):
            names = "from egress_leases import Api, ApiError, Lease, LeaseMiddleware, NoProxy, target_of"
            subprocess.run([sys.executable, "-c", names], check=True, env={**os.environ, "PYTHONPATH": path})
            site = self.serve()
            site.respond = lambda request, site=site: (418 if request.exit == site.requests[0].exit else 200, {}, b"")
            run = self.crawl(site.pages(4), python_path=path, **OLD_SETTINGS)
            self.assertEqual((len(run.pages), len(site.requests), run.stats["egress/reports/banned"]), (4, 5, 1))

    def test_the_middleware_causes_no_deprecation_warning(self):
        site = self.serve()
        settings = {"HTTPCACHE_ENABLED": True, "EGRESS_DETECT_BAN": "spider.detect_captcha"}
        logs = self.crawl(site.pages(1), **settings).log
        self.assertNotRegex(logs, r"Warning: .*(egress_|LeaseMiddleware|spider.? argument)|egress_\S*: \w*Warning")
