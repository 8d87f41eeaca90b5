import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { afterEach, describe, expect, test } from 'vitest'
import { PROJECT_ROOT } from '../program.ts'
import { until } from '../until.ts'
import { wanAddress } from './backbone.ts'
import { createLab, type Lab, type LabHost } from './lab.ts'
import type { LinkRule } from './link-rule.ts'

let lab: Lab | undefined

afterEach(async () => {
  await lab?.remove()
  lab = undefined
})

/** Starts a server on a host that replies with each connection's source address. */
async function serve(host: LabHost): Promise<void> {
  const script = `require('http').createServer((q,s)=>s.end(q.socket.remoteAddress)).listen(8080,()=>console.log('up'))`
  const program = host.start(process.execPath, ['-e', script])
  await until('a server in the lab', () => (program.stdout().includes('up') ? true : undefined))
}

/** Returns the server's response, or `nothing` after one second. */
async function request(from: LabHost, address: string): Promise<string> {
  const script = `fetch('http://${address}:8080',{signal:AbortSignal.timeout(1000)}).then(r=>r.text()).then(t=>t,()=>'nothing').then(t=>{console.log(t);process.exit()})`
  return (await from.start(process.execPath, ['-e', script]).ended).stdout.trim()
}

/** Returns the response over an unblocked path, which may take more than a second on a busy host. */
async function respondTo(from: LabHost, address: string): Promise<string> {
  return await until('an answer in the lab', async () => {
    const response = await request(from, address)
    return response === 'nothing' ? undefined : response
  })
}

/** A datagram that arrived. */
interface Arrival {
  readonly number: number
  /** Transit time in milliseconds. */
  readonly tookMs: number
}

/** Streams numbered datagrams from one host to another. @returns those received so far, in arrival order */
async function stream(from: LabHost, to: LabHost): Promise<() => readonly Arrival[]> {
  const program = join(PROJECT_ROOT, 'tests/rig/datagram-stream.ts')
  const receiver = to.start(process.execPath, [program, 'receive'])
  await until('a receiver in the lab', () => (receiver.stdout().includes('listening') ? true : undefined))
  from.start(process.execPath, [program, 'send', to.address])
  return () => {
    // The last line may be incomplete.
    const lines = receiver.stdout().split('\n').slice(1, -1)
    return lines.map((line) => {
      const [number = '', tookMs = ''] = line.split(' ')
      return { number: Number(number), tookMs: Number(tookMs) }
    })
  }
}

/** Whether a matching datagram arrives. */
async function arrives(
  arrivals: () => readonly Arrival[],
  what: string,
  matches: (one: Arrival, before: readonly Arrival[]) => boolean,
  after = 0,
): Promise<void> {
  const poll = () => {
    const all = arrivals()
    return all.some((one, index) => index >= after && matches(one, all.slice(0, index))) ? true : undefined
  }
  await until(what, poll)
}

/** Network cards outside of the lab, and namespaces of this process. */
function networkOutside(): { readonly links: string; readonly namespaces: string } {
  const print = (...args: string[]) => spawnSync('ip', args, { encoding: 'utf8' }).stdout
  const own = print('netns', 'list')
    .split('\n')
    .filter((line) => line.startsWith(`muster-${process.pid}-`))
  return { links: print('-brief', 'link'), namespaces: own.join('\n') }
}

describe('a lab of network namespaces', { tags: ['lab'] }, () => {
  test('routes between its clouds, cuts links in one or both directions, and heals', async () => {
    lab = createLab([{ name: 'a' }, { name: 'b' }])
    const one = lab.addHost('a', 'one')
    const two = lab.addHost('b', 'two')
    const near = lab.addHost('a', 'near')
    await serve(one)
    expect(await respondTo(two, one.address)).toContain(two.address)
    lab.splitClouds()
    expect(await request(two, one.address)).toBe('nothing')
    expect(await respondTo(near, one.address)).toContain(near.address)
    lab.heal()
    expect(await respondTo(two, one.address)).toContain(two.address)
    lab.cutOneWay(one, near)
    expect(await request(near, one.address)).toBe('nothing')
    expect(await respondTo(two, one.address)).toContain(two.address)
    lab.unplug(one)
    expect(await request(two, one.address)).toBe('nothing')
    lab.heal()
    lab.setLoss(1)
    expect(await request(near, one.address)).toBe('nothing')
    lab.heal()
    expect(await respondTo(near, one.address)).toContain(near.address)
    expect(one.receivedBytes()).toBeGreaterThan(0)
  })

  test('allows outbound but not inbound connections for hosts behind NAT', async () => {
    lab = createLab([{ name: 'a' }, { name: 'home', isBehindNat: true }])
    const outside = lab.addHost('a', 'outside')
    const inside = lab.addHost('home', 'inside')
    await serve(outside)
    await serve(inside)
    expect(await respondTo(inside, outside.address)).toContain(wanAddress(2))
    expect(await request(outside, inside.address)).toBe('nothing')
  })

  test('is not visible outside, and leaves nothing behind', async () => {
    const before = networkOutside()
    lab = createLab([{ name: 'a' }])
    lab.addHost('a', 'one')
    expect(networkOutside().links).toBe(before.links)
    await lab.remove()
    lab = undefined
    expect(networkOutside()).toEqual(before)
  })
})

const NO_FAULT: LinkRule = { delayMs: 0, jitterMs: 0, lossShare: 0, duplicateShare: 0, reorderShare: 0 }
/** Number of arrivals needed to confirm a delay. */
const MANY = 100

describe('the link between the clouds of a lab', { tags: ['slow-links'] }, () => {
  const longest = (all: readonly Arrival[]) => Math.max(...all.map(({ tookMs }) => tookMs))
  const shortest = (all: readonly Arrival[]) => Math.min(...all.map(({ tookMs }) => tookMs))

  test('delays traffic in both directions until the rule is removed, but never within a cloud', async () => {
    lab = createLab([{ name: 'a' }, { name: 'b' }])
    const [one, near, two, far] = [
      lab.addHost('a', 'one'),
      lab.addHost('a', 'near'),
      lab.addHost('b', 'two'),
      lab.addHost('b', 'far'),
    ]
    await lab.setLink({ ...NO_FAULT, delayMs: 300, jitterMs: 100 })
    const [there, back, inside] = [await stream(one, two), await stream(far, near), await stream(two, far)]
    for (const arrivals of [there, back]) {
      await until('datagrams', () => (arrivals().length >= MANY ? true : undefined))
      expect(shortest(arrivals())).toBeGreaterThanOrEqual(200)
      expect(longest(arrivals())).toBeGreaterThan(300)
    }
    await arrives(inside, 'a fast datagram', ({ tookMs }) => tookMs < 200)
    lab.heal()
    const seen = there().length
    await until('more datagrams', () => (there().length > seen + MANY ? true : undefined))
    expect(shortest(there())).toBeGreaterThanOrEqual(200)
    await lab.setLink(undefined)
    await arrives(there, 'a fast datagram between clouds', ({ tookMs }) => tookMs < 200)
  })

  test('drops, duplicates and reorders some frames', async () => {
    lab = createLab([{ name: 'a' }, { name: 'b' }])
    const [one, two] = [lab.addHost('a', 'one'), lab.addHost('b', 'two')]
    await lab.setLink({ ...NO_FAULT, delayMs: 20, duplicateShare: 0.1, lossShare: 0.1 })
    const arrivals = await stream(one, two)
    await arrives(arrivals, 'a datagram twice', ({ number }, before) => before.some((other) => other.number === number))
    await arrives(
      arrivals,
      'a gap',
      ({ number }, before) => number > Math.max(-1, ...before.map((one) => one.number)) + 1,
    )
    await lab.setLink({ ...NO_FAULT, delayMs: 200, reorderShare: 0.1 })
    const isOvertaken = ({ number }: Arrival, before: readonly Arrival[]) => before.some((one) => one.number > number)
    await arrives(arrivals, 'a datagram that others overtook', isOvertaken, arrivals().length)
    await lab.setLink({ ...NO_FAULT, lossShare: 1 })
    const isSilent = async () => {
      const count = arrivals().length
      // This waits one second for a response.
      const response = await request(two, one.address)
      return response === 'nothing' && arrivals().length === count ? true : undefined
    }
    await until('silence', isSilent)
  })
})
