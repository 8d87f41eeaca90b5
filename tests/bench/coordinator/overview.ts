import { existsSync } from 'node:fs'
import { startLargeCluster } from '../../browser/clusters/large-cluster.ts'
import { CHROMIUM } from '../../needs/catalog.ts'
import type { Benchmark } from '../report.ts'
import { median } from '../statistics.ts'
import { firstPageKilobytes, pageSizes } from './page-sizes.ts'

const MAX_MS = 1000
/** The result of `firstPageKilobytes` before the dashboard showed jobs and costs. */
const BASELINE_KB = 299.9
/** Resolves to the time since the navigation began, once 500 machines are painted and the page handles the next task. */
const USABLE = `new Promise(function check(resolve) {
  if (document.querySelectorAll('button.tile').length < 500) requestAnimationFrame(() => check(resolve))
  else setTimeout(() => resolve(performance.now()))
})`

/** Measures how fast the Overview of a large cluster opens, and the size of the first page. */
export const overview: Benchmark = {
  name: 'overview',
  title: 'The Overview of 500 machines, and the size of the first page',
  missing: () => pageSizes.missing() ?? (existsSync(CHROMIUM) ? undefined : 'Chromium is not installed'),
  async run({ runs }) {
    await using stack = new AsyncDisposableStack()
    const { id, open } = await startLargeCluster(stack)
    const { page, context } = await open()
    const devTools = await context.newCDPSession(page)
    const times: number[] = []
    for (let run = 0; run < runs; run += 1) {
      await page.goto('/livez')
      await devTools.send('Network.clearBrowserCache')
      await page.goto(`/clusters/${id}`, { waitUntil: 'commit' })
      times.push(Number(await (await page.waitForFunction(USABLE)).jsonValue()))
    }
    const [usableMs, size] = [median(times), firstPageKilobytes()]
    return {
      name: overview.name,
      title: overview.title,
      rows: [
        { what: 'Overview', numbers: { 'median, ms': usableMs, 'max, ms': Math.max(...times) } },
        { what: 'dashboard', numbers: { 'gz, kB': size } },
      ],
      targets: [
        { goal: `usable within ${MAX_MS} ms`, measured: usableMs, isMet: usableMs <= MAX_MS },
        { goal: `first page at most ${BASELINE_KB} kB`, measured: size, isMet: size <= BASELINE_KB },
      ],
      notes: [
        'a full page load with an empty cache, over loopback; the cloud agents are fakes',
        'the size counts scripts and styles',
      ],
    }
  },
}
