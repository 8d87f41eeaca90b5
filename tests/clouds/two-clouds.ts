import { type Coordinator, startCoordinator } from '../running/coordinator.ts'
import { until } from '../until.ts'
import { type CloudHere, createCloudHere } from './cloud-agent.ts'
import { createPersonAtTerminal, type PersonAtTerminal } from './person-at-terminal.ts'

/** A coordinator and two local clouds with their agents. */
export interface TwoClouds extends PersonAtTerminal {
  readonly coordinator: Coordinator
  readonly north: CloudHere
  readonly south: CloudHere
}

/**
 * Starts everything; `stack` stops it.
 *
 * @param southern - extra settings for the agent of `south`
 * @param program - the program that each machine runs
 */
export async function startTwoClouds(
  stack: AsyncDisposableStack,
  southern: readonly string[] = [],
  program?: string,
): Promise<TwoClouds> {
  const coordinator = await startCoordinator()
  stack.defer(() => coordinator.stop())
  const person = await createPersonAtTerminal(stack, coordinator.url)
  const { api, muster } = person
  const startCloud = async (name: string, settings: readonly string[] = []) => {
    const cloud = stack.use(await createCloudHere(settings, program))
    await cloud.enroll(coordinator.url, (await muster('cloud', 'add', name)).trim())
    cloud.start()
    return cloud
  }
  const clouds = { north: await startCloud('north'), south: await startCloud('south', southern) }
  await until('the offers of both clouds', async () => {
    const { items } = await api.clouds.list()
    const catalogs = await Promise.all(items.map(({ id }) => api.clouds.catalog(id).catch(() => undefined)))
    return catalogs.every((catalog) => catalog !== undefined) || undefined
  })
  return { coordinator, ...person, ...clouds }
}
