import { expect, test } from 'vitest'
import { decodeFlavors } from '../../../src/drivers/ec2/decode.ts'

test('a flavor has the bandwidth that it sustains, not that of a burst', () => {
  const type = { InstanceType: 't3a.small', VCpuInfo: { DefaultVCpus: 2 }, MemoryInfo: { SizeInMiB: 2048 } } as const
  const NetworkInfo = { NetworkCards: [{ BaselineBandwidthInGbps: 0.128, PeakBandwidthInGbps: 5 }] }
  const settings = { flavors: undefined, currency: 'USD', disk_gib: undefined }
  const flavors = decodeFlavors([{ ...type, NetworkInfo }, type], settings, new Map())
  expect(flavors.map(({ networkMbps }) => networkMbps)).toEqual([128, undefined])
})
