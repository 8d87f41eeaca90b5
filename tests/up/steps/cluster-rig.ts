import { expect } from 'vitest'
import type { Workstation } from '../../machines/workstation.ts'
import type { RigDefinition } from '../../scenario/scenario.ts'
import { createLaptop, type Laptop } from '../laptop.ts'
import { type Site, startSite } from '../site.ts'

/** Two LXD clouds, and Ada's computers, which have only the packed CLI and a credential. Her cluster is named `lab`. */
export interface ClusterRig {
  /** Holds what a step starts for the later ones. */
  readonly stack: AsyncDisposableStack
  readonly site: Site
  /** The computer from which she manages the cluster. */
  readonly laptop: Laptop
  /** The site's inventory before the first step. */
  readonly before: readonly string[]
  /** What must outlast the cluster: a colleague's uid, her first job, and the head's host key. */
  readonly first: { uid: string; job: string; hostKey: string }
  /** A workstation that a step has lent to the cluster. */
  lent?: Workstation
  /** Returns another computer of hers, and creates it on first use. */
  computer(hostname: string): Promise<Laptop>
}

/** Far more than an idle host needs, so that a slow one does not fail. Most polls start the CLI, so they are rare. */
export const LONG = { timeoutMs: 10 * 60_000, everyMs: 4000 }

const DIAGNOSTICS = ['muster cluster events lab', 'muster status lab', 'ssh lab sudo journalctl --lines=60']

export const CLUSTER_RIG: RigDefinition<ClusterRig> = {
  needs: ['lxd-clouds'],
  start: async (stack) => equipSite(stack, stack.use(await startSite())),
  async diagnose({ laptop }) {
    const outputs = await Promise.all(DIAGNOSTICS.map((command) => laptop.run(`timeout 60 ${command}`).catch(String)))
    return outputs.join('\n')
  },
  shell: ({ laptop }) => laptop.shell,
}

/** Adds Ada's laptop to a site. */
export async function equipSite(stack: AsyncDisposableStack, site: Site): Promise<ClusterRig> {
  const computers = new Map<string, Laptop>()
  const computer = async (hostname: string) => {
    const known = computers.get(hostname)
    if (known !== undefined) return known
    const created = stack.use(await createLaptop(site, hostname))
    await created.install()
    computers.set(hostname, created)
    return created
  }
  const laptop = await computer('laptop')
  return { stack, site, laptop, computer, before: await site.inventory(), first: { uid: '', job: '', hostKey: '' } }
}

/** Runs a script on a host. It fails rather than ask about a host key. */
export function ssh({ laptop }: ClusterRig, host: string, script: string): Promise<string> {
  return laptop.run(
    `ssh -o BatchMode=yes -o ConnectTimeout=30 ${host} bash -e <<'SCRIPT'\n{\n${script}\n} </dev/null\nSCRIPT`,
  )
}

/** A script that waits until a command succeeds. */
export function waitFor(command: string): string {
  return `timeout 600 sh -c 'until ${command}; do sleep 1; done'`
}

/** What the server lists beyond what it had at first, as `KIND PROJECT`. Nothing that it had may be gone. */
export async function listCreated({ site, before }: ClusterRig): Promise<readonly string[]> {
  const now = await site.inventory()
  expect(now).toEqual(expect.arrayContaining([...before]))
  return now.filter((line) => !before.includes(line)).map((line) => line.replace(/\/.*/, ''))
}

/** The key that ssh remembers without Muster's settings. It is kept on the volume. */
export function hostKey(rig: ClusterRig): Promise<string> {
  return ssh(rig, 'lab', 'ssh-keyscan -t ed25519 localhost 2>/dev/null | grep -v "^#"')
}
