import { expect, test } from 'vitest'
import { type ImageEvidence, identifyImage } from '../../src/cloud/identify-image.ts'

const identify = (name: string, more: Partial<ImageEvidence> = {}) =>
  identifyImage({ name, source: 'provider', ...more })

test.each([
  ['Debian 12', 'debian-12', undefined],
  ['debian-13-genericcloud-amd64-20250814-2204.qcow2', 'debian-13', 'x86_64'],
  ['debian-12-arm64-20240717-1811', 'debian-12', 'arm64'],
  ['Debian GNU/Linux 12 (64-bit)', 'debian-12', undefined],
  ['debian/bookworm/cloud', 'debian-12', undefined],
  ['Debian trixie amd64 (20260131_05:24)', 'debian-13', 'x86_64'],
  ['Debian-12.7', 'debian-12', undefined],
  ['Ubuntu 24.04.1 LTS (2024-09-01)', 'ubuntu-24.04', undefined],
  ['ubuntu-2204-lts', 'ubuntu-22.04', undefined],
  ['Ubuntu_24_04_x86_64', 'ubuntu-24.04', 'x86_64'],
  ['noble-server-cloudimg-arm64.img', 'ubuntu-24.04', 'arm64'],
  ['ubuntu/images/hvm-ssd-gp3/ubuntu-noble-24.04-amd64-server-20250610', 'ubuntu-24.04', 'x86_64'],
  ['ALMA9 - x86_64', 'almalinux-9', 'x86_64'],
  ['AlmaLinux OS 9.6.20250522 aarch64', 'almalinux-9', 'arm64'],
  ['Rocky-9-EC2-Base-9.5-20241118.0.x86_64', 'rocky-9', 'x86_64'],
  ['rockylinux/9/cloud', 'rocky-9', undefined],
  ['resolute-server-cloudimg-amd64.img', 'ubuntu-26.04', 'x86_64'],
  ['ALMA10 - x86_64', 'almalinux-10', 'x86_64'],
  ['Rocky-10-EC2-Base-10.0-20250609.1.aarch64', 'rocky-10', 'arm64'],
  ['CernVM v5.1', 'cernvm-5', undefined],
])('%s is a plain %s', (name, os, architecture) => {
  const identity = identify(name, { source: 'own' })
  expect([identity.os, identity.architecture, identity.stockRank]).toEqual([os, architecture, 0])
})

test.each([
  ...[
    'Debian 11',
    'debian-120',
    'Debian',
    'debian-11-amd64-20241212-12',
    'Ubuntu 24.10',
    'ubuntu-2004',
    'Kubuntu 24.04',
  ],
  ...['AlmaLinux 8.9', 'AlmaLinux 11', 'Rocky 8 (2023-09-09)', 'CentOS Stream 9', 'CernVM 4.5', 'almanac 9', ''],
])('"%s" is no supported distribution', (name) => {
  expect(identify(name)).not.toHaveProperty('os')
  expect(identify(name)).not.toHaveProperty('stockRank')
})

test.each([
  ['base', 'debian 12', 'debian-12'],
  ['Ubuntu LTS', 'ubuntu 24.04', 'ubuntu-24.04'],
  ['site image', 'rocky 9.4', 'rocky-9'],
  ['Debian 13', 'Debian GNU/Linux 12 (64-bit)', 'debian-13'],
  ['Ubuntu 25.04', 'Ubuntu 24.04 LTS', undefined],
  ['Rocky', 'AlmaLinux 9', undefined],
  ['Fedora 41', 'Rocky Linux 9', undefined],
])('"%s" with the properties "%s" is %s', (name, declaredOs, os) => {
  expect(identify(name, { declaredOs }).os).toBe(os)
})

test.each<[string, Partial<ImageEvidence>]>([
  ['Debian 12', { source: 'third-party' }],
  ['Debian 12', { isSpecial: true }],
  ['Debian 12', { architecture: 'ppc64le' }],
  ['debian-12-thesis', { source: 'own' }],
  ['debian-12-slurm', {}],
  ['Debian 12 Rescue', {}],
  ['[deprecated] Debian 12', {}],
])('"%s" with %j is Debian 12, but no stock image', (name, more) => {
  expect(identify(name, more).os).toBe('debian-12')
  expect(identify(name, more)).not.toHaveProperty('stockRank')
})

test("a provider's variants rank behind its plain image", () => {
  const names = ['Ubuntu 24.04', 'Featured-Ubuntu24', 'Ubuntu 24.04 NVIDIA GPU']
  expect(names.map((name) => identify(name).stockRank)).toEqual([0, 1, 2])
})
