import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { createTestFleet } from '@muster/coordinator/test/test-fleet.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { PROJECT_ROOT } from '../program.ts'
import { signUp } from '../running/account.ts'
import { startCoordinator } from '../running/coordinator.ts'
import { freePort } from '../running/free-port.ts'

const ALERTS = 'packaging/monitoring/alerts.yml'
const DASHBOARD = 'packaging/monitoring/grafana-dashboard.json'
const read = (file: string) => readFileSync(join(PROJECT_ROOT, file), 'utf8')

function expectPromtoolToPass(args: readonly string[], input = ''): void {
  const { status, stdout, stderr } = spawnSync('promtool', args, { input, cwd: PROJECT_ROOT, encoding: 'utf8' })
  expect(status, stdout + stderr).toBe(0)
}

test('the alerts, the dashboard and the guide name only metrics that have values', { tags: ['slow'] }, async () => {
  const { testApp } = await createTestFleet()
  const exported = new Set((await testApp.app.renderMetrics()).match(/^muster_\w+/gm))
  for (const file of [ALERTS, DASHBOARD, 'docs/guides/operating/monitoring.md', 'docs/reference/coordinator.md']) {
    const named = read(file).match(/muster_\w+[a-z]\b/g)
    expect(
      named?.filter((name) => !exported.has(name)),
      file,
    ).toEqual([])
  }
})

describe('promtool', { tags: ['promtool', 'slow'] }, () => {
  test('accepts the alert rules, which fire when they should', () => {
    expectPromtoolToPass(['check', 'rules', ALERTS])
    expectPromtoolToPass(['test', 'rules', 'tests/monitoring/alert-cases.yml'])
  })

  test('accepts the metrics of a fleet, and every query of the dashboard', async () => {
    const { testApp } = await createTestFleet()
    expectPromtoolToPass(['check', 'metrics'], await testApp.app.renderMetrics())
    const panels: { targets: { expr: string }[] }[] = JSON.parse(read(DASHBOARD)).panels
    const rules = panels.flatMap(({ targets }) => targets).map(({ expr }, index) => ({ record: `query${index}`, expr }))
    const file = join(testApp.folder, 'queries.json')
    writeFileSync(file, JSON.stringify({ groups: [{ name: 'dashboard', rules }] }))
    expectPromtoolToPass(['check', 'rules', file])
  })

  test('accepts what a running coordinator serves, on the metrics port only', async () => {
    const metricsPort = await freePort()
    const coordinator = await startCoordinator({ metricsPort })
    onTestFinished(() => coordinator.stop())
    await signUp(coordinator.url)
    const response = await fetch(`http://127.0.0.1:${metricsPort}/metrics`)
    const text = await response.text()
    expect(response.headers.get('content-type')).toContain('text/plain; version=0.0.4')
    expect(text).toContain('muster_coordinator_check_ok{check="metrics"} 1')
    expectPromtoolToPass(['check', 'metrics'], text)
    expect((await fetch(`${coordinator.url}/metrics`)).status).toBe(404)
    expect((await fetch(`http://127.0.0.1:${metricsPort}/api/v2/session`)).status).toBe(404)
  })
})
