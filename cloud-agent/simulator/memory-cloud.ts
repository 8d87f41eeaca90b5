import type { Cloud, CreateRequest, Instance } from '@muster/clouds/cloud/cloud.ts'
import { type PowerAction, powerOperations } from '@muster/clouds/cloud/power.ts'
import { foreignInstances, rejectIfForeign } from './foreign-resources.ts'
import { SimulatedVolumes } from './simulated-volumes.ts'

/**
 * An in-memory cloud without faults. `created` and `powered` hold the create requests and power actions, in order. The
 * driver also sees the machines of another owner, which are not in `instances`.
 */
export function memoryCloud() {
  const instances = new Map<string, Instance>()
  const created: CreateRequest[] = []
  const powered: { readonly action: PowerAction; readonly id: string }[] = []
  const volumes = new SimulatedVolumes({ now: () => 0, instance: (id) => instances.get(id) })
  const foreign = () => foreignInstances(created[0]?.tags)
  const get = async (id: string) => instances.get(id) ?? foreign().find((instance) => instance.id === id)
  const cloud: Cloud = {
    volumes: volumes.driver,
    traits: { maxUserDataBytes: 16_384, isCreateRepeatable: true, hasConsoles: true, hasSpot: false },
    account: async () => ({ id: 'tester', region: undefined }),
    catalog: async () => ({
      flavors: [],
      images: [],
      quota: { instances: undefined, cpus: undefined, memoryMiB: undefined },
    }),
    checkSettings: async () => [],
    async create(request) {
      created.push(request)
      const id = `vm of ${request.tags.name}`
      const common = { failure: undefined, addresses: [], createdAt: undefined }
      instances.set(id, {
        id,
        tags: request.tags,
        state: 'running',
        ...common,
        ...(request.zone === undefined ? {} : { zone: request.zone }),
      })
      for (const volume of request.sharedVolumes ?? []) volumes.all.get(volume)?.attachments.set(id, 'attached')
      return id
    },
    find: async ({ name }) => [...instances.values()].filter(({ tags }) => tags?.name === name),
    get,
    list: async () => [...instances.values(), ...foreign()],
    ...powerOperations({
      get,
      async send(action, instance) {
        rejectIfForeign(action, instance.id)
        powered.push({ action, id: instance.id })
        instances.set(instance.id, {
          ...instance,
          state: action === 'stop' ? 'stopped' : 'running',
          failure: undefined,
        })
      },
    }),
    async delete(id) {
      rejectIfForeign('delete', id)
      instances.delete(id)
    },
    release: async () => undefined,
    console: async () => 'the last line',
  }
  return { cloud, created, powered, instances, volumes }
}
