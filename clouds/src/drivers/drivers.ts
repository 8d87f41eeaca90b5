import { join } from 'node:path'
import { CLOUDSTACK_FIELDS } from './cloudstack/cloudstack-settings.ts'
import { type Driver, driverOf } from './driver.ts'
import { EC2_FIELDS } from './ec2/ec2-settings.ts'
import { INCUS_FIELDS } from './incus/incus-settings.ts'
import { LOCAL_FIELDS, localGuestNotice } from './local/local-settings.ts'
import { OPENNEBULA_FIELDS, opennebulaGuestNotice } from './opennebula/opennebula-settings.ts'
import { OPENSTACK_FIELDS } from './openstack/openstack-settings.ts'
import { PROCESS_FIELDS, processGuestNotice } from './process/process-settings.ts'
import { securityGroupNotice } from './settings/guest-settings.ts'

/** The registry of drivers, by name. Each is imported lazily, because an agent uses only one. */
export const DRIVERS: ReadonlyMap<string, Driver> = new Map([
  [
    'process',
    driverOf(
      PROCESS_FIELDS,
      async ({ folder, agent_program, max_machines, price: amount, currency }, { clock, stateFolder }) => {
        const { createProcessCloud } = await import('./process/process-cloud.ts')
        const machines = folder ?? join(stateFolder, 'machines')
        const price = amount === undefined ? undefined : { amount, currency }
        return createProcessCloud(
          { folder: machines, agentProgram: agent_program, maxInstances: max_machines, price },
          clock,
        )
      },
      processGuestNotice,
    ),
  ],
  [
    'local',
    driverOf(
      LOCAL_FIELDS,
      async (settings, context) => {
        const { openLocalCloud } = await import('./local/local-cloud.ts')
        return openLocalCloud(settings, context)
      },
      localGuestNotice,
    ),
  ],
  [
    'openstack',
    driverOf(
      OPENSTACK_FIELDS,
      async (settings, context) => {
        const { openOpenstackCloud } = await import('./openstack/openstack-cloud.ts')
        return openOpenstackCloud(settings, context)
      },
      securityGroupNotice,
    ),
  ],
  [
    'opennebula',
    driverOf(
      OPENNEBULA_FIELDS,
      async (settings, context) => {
        const { openOpennebulaCloud } = await import('./opennebula/opennebula-cloud.ts')
        return openOpennebulaCloud(settings, context)
      },
      opennebulaGuestNotice,
    ),
  ],
  [
    'ec2',
    driverOf(
      EC2_FIELDS,
      async (settings, context) => {
        const { openEc2Cloud } = await import('./ec2/ec2-cloud.ts')
        return openEc2Cloud(settings, context)
      },
      securityGroupNotice,
    ),
  ],
  [
    'cloudstack',
    driverOf(
      CLOUDSTACK_FIELDS,
      async (settings, context) => {
        const { openCloudstackCloud } = await import('./cloudstack/cloudstack-cloud.ts')
        return openCloudstackCloud(settings, context)
      },
      securityGroupNotice,
    ),
  ],
  [
    'incus',
    driverOf(INCUS_FIELDS, async (settings, { clock, environment }) => {
      const { openIncusCloud } = await import('./incus/incus-cloud.ts')
      return openIncusCloud(settings, clock, environment)
    }),
  ],
])
