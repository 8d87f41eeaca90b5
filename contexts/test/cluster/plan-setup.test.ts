import { expect, test } from 'vitest'
import { planText } from '../plugins/plan-text.ts'

const CLUSTER = { cluster: 'lab', name: 'head-0', service: 'head', cloud: 'north' }

test('only the known mirrors are written for jobs', () => {
  const mirrors = { noProxy: ['a', 'b'], conda: 'https://example.org', other: '\nproxy=http://evil.example' }
  expect(planText('[amiconfig]\n', { cluster: { ...CLUSTER, mirrors } }).file('/etc/muster-mirrors')).toBe(
    'conda=https://example.org\nno_proxy=a,b\n',
  )
})

test("a plugin's package brings what it recommends only if the owner names it too", () => {
  const text = '[amiconfig]\nplugins=slurm\n[slurm]\nrole=head\nmunge_key=0123456789abcdef\n'
  const packages = planText(text, { cluster: { ...CLUSTER, packages: ['munge', 'gcc'] } }).of('package')
  expect(packages.filter(({ isMinimal }) => !isMinimal).map(({ name }) => name)).toEqual(['munge', 'gcc'])
})
