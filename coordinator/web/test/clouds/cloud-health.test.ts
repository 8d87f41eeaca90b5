import type { Cloud } from '@muster/protocol/wire/clusters/cloud-agents.ts'
import { expect, test } from 'vitest'
import { healthOf } from '../../src/clouds/cloud-health.ts'

const AT = '2026-01-01T00:00:00Z'
const report = { driver: 'openstack', program: 'muster-cloud-agent 1', addresses: [], problems: [], machines: 2 }
const problems = [{ code: 'auth', message: 'The password has expired', since: AT }]
const ready = { name: 'cern', createdAt: AT, isEnabled: true, isEnrolled: true, isOnline: true, report }

test.each<[string, Partial<Cloud>]>([
  ['ready', {}],
  ['problem', { report: { ...report, problems } }],
  ['off', { isEnabled: false, report: { ...report, problems } }],
  ['silent', { isOnline: false, report: { ...report, problems } }],
  ['no-agent', { isEnrolled: false, isOnline: false }],
])('%s takes precedence over less important conditions', (health, change) => {
  expect(healthOf({ ...ready, ...change })).toBe(health)
})
