import { expect, test } from 'vitest'
import { hardwareFacts } from '../../src/format/hardware.ts'

test('hardware is described part by part, including missing parts', () => {
  const facts = hardwareFacts({
    disks: [
      { name: 'sda', model: 'QEMU HARDDISK', sizeMiB: 20_480 },
      { name: 'sdb', model: 'Key', sizeMiB: 512 },
    ],
    graphics: [],
    network: [{ name: 'eth0', mac: '52:54:00:12:34:56', speedMbps: 1000 }],
    virtualization: 'kvm',
  })
  expect(facts.map(({ label, lines }) => [label, ...lines])).toEqual([
    ['Processor'],
    ['Disks', 'sda QEMU HARDDISK, 20.0 GiB', 'sdb Key, 512 MiB'],
    ['Graphics', 'none'],
    ['Network cards', 'eth0 52:54:00:12:34:56, 1000 Mbit/s'],
    ['Virtualization', 'kvm'],
  ])
})
