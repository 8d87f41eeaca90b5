import type { InstanceFacts } from '../src/resources/facts.ts'

/** Example machine for plans: two CPUs, Debian, no cloud metadata. */
export const FACTS: InstanceFacts = {
  hostname: 'vm',
  fqdn: 'vm.example.org',
  cpus: 2,
  memoryMiB: 2048,
  architecture: 'x64',
  os: { id: 'debian', version: '13', name: 'Debian GNU/Linux 13' },
  address: '10.0.0.2',
  metadata: { publicKeys: [] },
}
