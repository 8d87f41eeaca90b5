import { expect, test } from 'vitest'
import { findDistribution, findLayout } from '../../src/distributions/distributions.ts'

test.each([
  ['debian', '12', 'debian-12'],
  ['debian', '13', 'debian-13'],
  ['ubuntu', '22.04', 'ubuntu-22.04'],
  ['ubuntu', '24.04', 'ubuntu-24.04'],
  ['almalinux', '9.6', 'almalinux-9'],
  ['rocky', '9.10', 'rocky-9'],
  ['centos', '9', 'cernvm-5'],
  ['ubuntu', '24.10', undefined],
  ['debian', '120', undefined],
  ['almalinux', '10.0', 'almalinux-10'],
  ['almalinux', '11.0', undefined],
  ['', '', undefined],
])('os-release %s %s is %s', (id, version, expected) => {
  expect(findDistribution({ id, version })?.id).toBe(expected)
})

test('unsupported releases and derivatives have the layout of their family', () => {
  const managerOf = (id: string, ...like: string[]) => findLayout({ id, version: '1', name: id, like })?.packageManager
  expect(managerOf('ubuntu')).toBe('apt')
  expect(managerOf('linuxmint', 'ubuntu', 'debian')).toBe('apt')
  expect(managerOf('ol', 'fedora')).toBe('dnf')
  expect(managerOf('opensuse-leap', 'suse')).toBeUndefined()
})
