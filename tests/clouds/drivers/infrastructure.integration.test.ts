import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { DRIVERS } from '@muster/clouds/drivers/drivers.ts'
import { laptopWith } from '@muster/clouds/testing/laptop.ts'
import { DRIVER_SETTINGS } from '@muster/packaging/check-program.ts'
import { describe, expect, onTestFinished, test } from 'vitest'
import { listFiles } from '../../architecture/source.ts'
import { PROJECT_ROOT } from '../../program.ts'
import { NETWORKS } from '../fakes/cloudstack-network.ts'
import { CLOUDSTACK_KEYS, OFFERING, startCloudstackServer, TEMPLATE } from '../fakes/cloudstack-server.ts'
import { OPENNEBULA_SESSION, OPENNEBULA_TEMPLATE, startOpennebulaServer } from '../fakes/opennebula-server.ts'
import { OPENSTACK_FLAVOR, OPENSTACK_IMAGE } from '../fakes/openstack-compute.ts'
import { openstackUserVariables, startOpenstackServer } from '../fakes/openstack-server.ts'
import { describeInfrastructure } from './infrastructure-conformance.ts'

const REACHABLE = { gateway_endpoint: 'https://cloud.example/api' }

test('every registered driver is checked in the executable, and its gateways by the conformance suite', () => {
  expect(Object.keys(DRIVER_SETTINGS).toSorted()).toEqual([...DRIVERS.keys()].toSorted())
  const tests = listFiles(PROJECT_ROOT, 'tests/**/*.test.ts').map((path) =>
    readFileSync(join(PROJECT_ROOT, path), 'utf8'),
  )
  const isTested = (name: string) => tests.some((text) => text.includes(`describeInfrastructure('${name}'`))
  expect([...DRIVERS].flatMap(([name, { gateway }]) => (gateway === undefined || isTested(name) ? [] : name))).toEqual(
    [],
  )
})

describe.each(['false', 'true'])('with boot_volume = %s', (boot_volume) => {
  describeInfrastructure('openstack', 'fake', async () => {
    const server = await startOpenstackServer()
    onTestFinished(() => server.close())
    return {
      settings: { boot_volume },
      environment: openstackUserVariables(server),
      flavor: OPENSTACK_FLAVOR,
      image: OPENSTACK_IMAGE,
      inventory: async () => [
        ...[...server.machines(), ...server.volumes.all()].map(({ id }) => id),
        ...[...Object.values(server.neutron), server.credentials].flatMap((table) => [...table.keys()]),
      ],
    }
  })
})

describeInfrastructure('opennebula', 'fake', async () => {
  const server = await startOpennebulaServer()
  onTestFinished(() => server.close())
  const credentials = join(laptopWith({ auth: OPENNEBULA_SESSION }).home, 'auth')
  return {
    settings: { ...REACHABLE, endpoint: `${server.url}/RPC2`, credentials, check_permissions: 'false' },
    flavor: '1x2048',
    image: OPENNEBULA_TEMPLATE,
    inventory: async () => [
      ...[...server.machines(), ...server.volumes.all()].map(({ id }) => id),
      ...server.user.tokens.keys(),
    ],
  }
})

describe.each(['isolated', 'filtered'] as const)('in a network that is %s', (network) => {
  describeInfrastructure('cloudstack', 'fake', async () => {
    const server = await startCloudstackServer()
    onTestFinished(() => server.close())
    const { networking } = server
    networking.networks = [NETWORKS[network]]
    server.allowExpunge()
    return {
      settings: { ...REACHABLE, endpoint: server.url },
      environment: { CLOUDSTACK_KEY: CLOUDSTACK_KEYS.apikey, CLOUDSTACK_SECRET: CLOUDSTACK_KEYS.secretkey },
      flavor: OFFERING,
      image: TEMPLATE,
      inventory: async () =>
        [server.machines(), server.volumes.all(), networking.groups, networking.forwardingRules].map((all) =>
          all.map(({ id }) => id),
        ),
    }
  })
})
