import { expect, test } from 'vitest'
import { findViolationsInEachLayout } from '../accessibility.ts'
import { startCluster } from './large-cluster.ts'

const DEFINITION = `apiVersion: muster/v1
kind: Cluster
metadata: { name: lab }
services: [{ name: head, type: fixed, access: public }]
clouds: [{ agent: north }]
`

test('a button wakes a sleeping cluster, but only in a browser that can sign', { tags: ['chromium'] }, async () => {
  await using stack = new AsyncDisposableStack()
  let isAsleep = true
  const lab = await startCluster(stack, {
    definition: DEFINITION,
    count: 1,
    editReport(report) {
      if (isAsleep)
        for (const one of report.machines) one.condition = { type: 'stopped', stopReason: 'asleep', since: one.since }
      return report
    },
  })
  const { page } = await lab.open()
  const status = page.getByRole('region', { name: 'Cluster status' })
  const wake = status.getByRole('button', { name: 'Wake up' })
  await page.goto(`/clusters/${lab.id}`)
  await wake.click()
  await status.getByRole('alert').waitFor()
  expect(await lab.api.clusters.deployment(lab.id)).toMatchObject({ revision: 1 })

  await page.goto('/settings')
  await page
    .getByLabel('Recovery key', { exact: true })
    .fill(await lab.muster('device', 'export', '--new-key', 'paper'))
  await page.getByRole('button', { name: 'Use key', exact: true }).click()
  await page.getByRole('list', { name: 'Authorized clients' }).waitFor()
  await page.goto(`/clusters/${lab.id}`)
  await wake.waitFor()
  expect(await findViolationsInEachLayout(page, [390, 1280])).toEqual({})
  // The fake agent reports again only once it gets the next revision.
  isAsleep = false
  await wake.click()
  await status.getByText('1 machine ready').waitFor()
  expect((await lab.api.clusters.deployment(lab.id)).restarts).toMatchObject([{ service: 'head', slot: 0 }])
  expect(await wake.count()).toBe(0)
})
