import type { FindAccounts } from '../cloud/accounts.ts'
import type { DriverSettings, Infrastructure } from '../cloud/infrastructure.ts'
import type { DriverContext } from './driver.ts'

/** What `muster up` needs for one kind of cloud, in addition to its driver. */
export interface Provider {
  /** The product's name, such as `OpenStack`. */
  readonly title: string
  readonly findAccounts: FindAccounts
  /** @throws {ConfigError} if the settings are invalid, or the credentials cannot be read */
  openInfrastructure(settings: DriverSettings, context: DriverContext): Promise<Infrastructure>
}

/** The kinds of cloud that `muster up` supports, by the name of their driver. Each is imported when it is needed. */
export const PROVIDERS: Readonly<Record<string, () => Promise<Provider>>> = {
  openstack: async () => ({
    title: 'OpenStack',
    findAccounts: (await import('./openstack/find-accounts.ts')).findOpenstackAccounts,
    openInfrastructure: (await import('./openstack/infrastructure/openstack-infrastructure.ts'))
      .openOpenstackInfrastructure,
  }),
  ec2: async () => ({
    title: 'AWS',
    findAccounts: (await import('./ec2/aws-profiles.ts')).findEc2Accounts,
    // The SDK's EC2 client takes long to load, so a search for accounts does without it.
    openInfrastructure: async (settings, context) =>
      (await import('./ec2/infrastructure/ec2-infrastructure.ts')).openEc2Infrastructure(settings, context),
  }),
  incus: async () => ({
    title: 'Incus or LXD',
    findAccounts: (await import('./incus/find-accounts.ts')).findIncusAccounts,
    openInfrastructure: (await import('./incus/incus-infrastructure.ts')).openIncusInfrastructure,
  }),
  opennebula: async () => ({
    title: 'OpenNebula',
    findAccounts: (await import('./opennebula/find-accounts.ts')).findOpennebulaAccounts,
    openInfrastructure: (await import('./opennebula/opennebula-infrastructure.ts')).openOpennebulaInfrastructure,
  }),
  cloudstack: async () => ({
    title: 'CloudStack',
    findAccounts: (await import('./cloudstack/find-accounts.ts')).findCloudstackAccounts,
    openInfrastructure: (await import('./cloudstack/infrastructure/cloudstack-infrastructure.ts'))
      .openCloudstackInfrastructure,
  }),
}
