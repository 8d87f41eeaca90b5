import type { InstanceFacts } from '@muster/contexts/resources/facts.ts'

/** Facts about the small sample VM used for plan previews. A real machine computes its own plan. */
export const SAMPLE_FACTS: InstanceFacts = {
  hostname: 'example',
  fqdn: 'example',
  cpus: 2,
  memoryMiB: 4096,
  architecture: 'x86_64',
  os: { id: 'debian', version: '12', name: 'Debian GNU/Linux 12' },
  address: undefined,
  metadata: { publicKeys: [], localHostname: 'example' },
}
