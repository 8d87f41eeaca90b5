import { createHash, randomBytes } from 'node:crypto'
import type { Cloud, CreateRequest, Instance, InstanceTags, Reservation } from '@muster/cloud-agent/cloud/cloud.ts'
import { instanceName } from '@muster/cloud-agent/cloud/instance-name.ts'
import { Secret } from '@muster/protocol/secret.ts'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { until } from '../../until.ts'

/** One cloud to try a driver on, real or played, and what only its tests can see. */
export interface CloudBed {
  readonly cloud: Cloud
  /** The smallest that works there. */
  readonly flavor: string
  readonly image: string
  /** The user-data that an instance gets, as its programs would read it. */
  userDataOf(id: string): Promise<string>
  /** Names of things that were made for places and are still there: instances, ports, disks, seeds. */
  leftovers(): Promise<readonly string[]>
  /** Lets the account have at most so many instances; undefined takes the limit away. */
  limitInstances(count: number | undefined): Promise<void>
  /** The same cloud with credentials that it refuses; undefined where it has none. */
  readonly withWrongCredentials: Cloud | undefined
  /** Faults that only a played cloud can have. */
  readonly faults?: CloudFaults
  close(): Promise<void>
}

/** What a played cloud can be told to do wrong. */
export interface CloudFaults {
  /** The next instance is made, but the answer never comes. */
  dropNextResponse(): void
  /** New instances are in no list for so long. */
  delayLists(ms: number): void
  /** Lists have pages of so many entries. */
  pageSize(count: number): void
}

const LIMIT = { timeout: 300_000 }

/** What every driver has to keep, whatever its cloud. Instances are made one after the other: real clouds are slow. */
export function describeCloud(name: string, open: () => Promise<CloudBed>): void {
  describe(`the driver of ${name}`, LIMIT, () => {
    let bed: CloudBed
    const signal = AbortSignal.timeout(15 * 60_000)
    beforeAll(async () => {
      bed = await open()
    })
    afterAll(async () => {
      await bed?.close()
    })

    test('says whose account it is and what can be had there', async () => {
      const account = await bed.cloud.account(signal)
      const catalog = await bed.cloud.catalog(signal)
      expect(account.id).not.toBe('')
      const flavor = catalog.flavors.find(({ id }) => id === bed.flavor)
      expect(flavor?.cpus).toBeGreaterThan(0)
      expect(flavor?.memoryMiB).toBeGreaterThan(0)
      expect(catalog.images.map(({ id }) => id)).toContain(bed.image)
    })

    test('makes an instance that bears its mark, gets its user-data to the byte, and can be found in each way', async () => {
      const order = newOrder(bed)
      const id = await bed.cloud.create(order, signal)
      const instance = await running(bed.cloud, id, signal)
      expect(instance).toMatchObject({ id, tags: order.tags, failure: undefined })
      expect(instance.addresses.length).toBeGreaterThan(0)
      expect(await bed.userDataOf(id)).toBe(order.userData.reveal())
      expect((await found(bed.cloud, order, signal)).map((one) => one.id)).toEqual([id])
      await until('the list has it', async () => (await bed.cloud.list(signal)).find((one) => one.id === id))
      await ended(bed.cloud, order, id, signal)
      expect(await bed.leftovers()).toEqual([])
    })

    test('never makes a second instance for one place', async () => {
      if (!bed.cloud.traits.isCreateRepeatable) return
      const order = newOrder(bed)
      const first = await bed.cloud.create(order, signal)
      const again = { ...order, reservation: order.kept() }
      expect(await bed.cloud.create(again, signal)).toBe(first)
      expect((await found(bed.cloud, order, signal)).map((one) => one.id)).toEqual([first])
      await ended(bed.cloud, order, first, signal)
    })

    test('removing and releasing what is gone or never was there is fine', async () => {
      const order = newOrder(bed)
      const id = await bed.cloud.create(order, signal)
      await bed.cloud.delete(id, signal)
      await bed.cloud.delete(id, signal)
      await until('it is gone', async () => isGone(bed.cloud, id, signal))
      await bed.cloud.delete(id, signal)
      await bed.cloud.release(order.tags, order.kept(), signal)
      await bed.cloud.release(order.tags, order.kept(), signal)
      await bed.cloud.release(newTags(), undefined, signal)
      expect(await bed.cloud.find(newTags(), undefined, signal)).toEqual([])
      expect(await bed.leftovers()).toEqual([])
    })

    test('an image that does not exist is refused for good, and the answer repeats no user-data', async () => {
      const order = { ...newOrder(bed), image: 'no-such-image' }
      const refusal = await bed.cloud.create(order, signal).catch((error: unknown) => error)
      expect(refusal).toMatchObject({ name: 'CloudError', code: 'invalid' })
      const message = JSON.stringify([refusal, (refusal as Error).message, String((refusal as Error).cause)])
      const secret = order.userData.reveal()
      for (const encoded of [secret, Buffer.from(secret).toString('base64')]) {
        expect(message).not.toContain(encoded.slice(8, 40))
      }
      await bed.cloud.release(order.tags, undefined, signal)
      expect(await bed.leftovers()).toEqual([])
    })

    test('a full account is a quota, told at once or by the instance', async () => {
      await bed.limitInstances(0)
      const order = newOrder(bed)
      const code = await bed.cloud.create(order, signal).then(
        async (id) => {
          const failed = await until('it has failed', async () => {
            const instance = await bed.cloud.get(id, signal)
            return instance?.state === 'failed' ? instance : undefined
          })
          await ended(bed.cloud, order, id, signal)
          return failed.failure?.code
        },
        (error: { code: string }) => error.code,
      )
      await bed.limitInstances(undefined)
      await bed.cloud.release(order.tags, order.kept(), signal)
      expect(code).toBe('quota')
      expect(await bed.leftovers()).toEqual([])
    })

    test('refused credentials are told as such', async () => {
      const { withWrongCredentials: cloud } = bed
      if (cloud === undefined) return
      await expect(cloud.account(signal)).rejects.toMatchObject({ name: 'CloudError', code: 'auth' })
      await expect(cloud.list(signal)).rejects.toMatchObject({ name: 'CloudError', code: 'auth' })
    })

    test('an instance whose answer was lost is found by its place', async () => {
      if (bed.faults === undefined) return
      const order = newOrder(bed)
      bed.faults.dropNextResponse()
      await expect(bed.cloud.create(order, signal)).rejects.toMatchObject({ code: 'ambiguous' })
      const [instance] = await until('it is found', async () => {
        const all = await bed.cloud.find(order.tags, order.kept(), signal)
        return all.length > 0 ? all : undefined
      })
      await ended(bed.cloud, order, instance?.id ?? '', signal)
    })

    test('lists are read to their end, with the marks of other agents', async () => {
      if (bed.faults === undefined) return
      bed.faults.pageSize(2)
      const orders = [1, 2, 3, 4, 5].map((number) => newOrder(bed, `other${number}`))
      const ids: string[] = []
      for (const order of orders) ids.push(await bed.cloud.create(order, signal))
      const tags = (await bed.cloud.list(signal)).map(({ tags }) => tags?.agent)
      expect(tags).toEqual(expect.arrayContaining(['other1', 'other5']))
      for (const [at, order] of orders.entries()) await ended(bed.cloud, order, ids[at] ?? '', signal)
      expect(await bed.leftovers()).toEqual([])
    })
  })
}

/** An order whose driver's reservations are kept. */
export interface KeptOrder extends CreateRequest {
  /** What the driver has reserved so far. */
  kept(): Reservation | undefined
}

function newTags(agent = 'conformance'): InstanceTags {
  const cluster = randomBytes(8).toString('hex')
  return { name: instanceName(cluster, { service: 'worker', cloud: 'here', slot: 0, generation: 1 }), agent }
}

/** User-data with all that is lost when somebody treats it as text of another kind. */
export function newOrder({ flavor, image }: Pick<CloudBed, 'flavor' | 'image'>, agent?: string): KeptOrder {
  let kept: Reservation | undefined
  const secret = createHash('sha256').update(randomBytes(8)).digest('hex')
  return {
    tags: newTags(agent),
    flavor,
    image,
    userData: new Secret(`[muster]\ntoken=${secret}\nname=Zoë & "co" <a+b=c%20d>\n\n`),
    isPublic: false,
    isSpot: false,
    reservation: undefined,
    reserve: async (reservation) => {
      kept = reservation
    },
    kept: () => kept,
  }
}

function running(cloud: Cloud, id: string, signal: AbortSignal): Promise<Instance> {
  return until('it runs', async () => {
    const instance = await cloud.get(id, signal)
    return instance?.state === 'running' && instance.addresses.length > 0 ? instance : undefined
  })
}

function found(cloud: Cloud, order: KeptOrder, signal: AbortSignal): Promise<readonly Instance[]> {
  return until('it is found', async () => {
    const all = await cloud.find(order.tags, order.kept(), signal)
    return all.length > 0 ? all : undefined
  })
}

/** For `until`: true, or undefined as long as it is there. */
async function isGone(cloud: Cloud, id: string, signal: AbortSignal): Promise<true | undefined> {
  return (await cloud.get(id, signal)) === undefined ? true : undefined
}

async function ended(cloud: Cloud, order: KeptOrder, id: string, signal: AbortSignal): Promise<void> {
  await cloud.delete(id, signal)
  await until('it is gone', async () => isGone(cloud, id, signal))
  await cloud.release(order.tags, order.kept(), signal)
}
