import { doesNotMatch, match } from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { lastPin } from '@muster/clouds/hypervisors/console-text.ts'
import { BATCH_PACKAGES } from '../../image/recipe.ts'
import type { MachineParts } from '../../machines/machine.ts'
import { type NetworkAttachment, startWorkstation, type Workstation } from '../../machines/workstation.ts'
import { editDefinition } from '../edit-definition.ts'
import type { Laptop } from '../laptop.ts'

/** This kernel has no NFS, so a folder of the test replaces the shared home in every container. */
const SHARE_HOME = `printf '#!/bin/sh\\nexec /usr/bin/systemd-nspawn --bind=/srv/home:/home "$@"' | install /dev/stdin /usr/local/bin/systemd-nspawn`
/** What a gateway, a head or a worker would install. */
const CONTAINER_PACKAGES = [...BATCH_PACKAGES.filter((name) => name !== 'squid'), 'socat', 'nftables', 'condor']

/**
 * Boots a workstation whose containers have a folder of the test as their home. By default, it has their packages already.
 *
 * @param home - that folder
 */
export async function startLendable(
  stack: AsyncDisposableStack,
  attachment: NetworkAttachment,
  home: string,
  parts: Partial<MachineParts> = { containerPackages: CONTAINER_PACKAGES },
): Promise<Workstation> {
  const machine = await startWorkstation(stack, attachment, { ...parts, writableBinds: { '/srv/home': home } })
  await machine.must(`mkdir -p /etc/muster; echo 'lend_disk_gib = 4' >/etc/muster/agent.conf; ${SHARE_HOME}`)
  return machine
}

/** Returns the installer's command that `muster pair --cluster` prints, for a root shell. */
export async function readInstaller(laptop: Laptop, cluster: string): Promise<string> {
  const command = /curl .* \| sudo sh/.exec(await laptop.run(`muster pair --cluster ${cluster}`))?.[0] ?? 'false'
  return command.replace('sudo ', '')
}

/** Runs that installer. @returns the PIN that it shows */
export async function showPin(laptop: Laptop, machine: Workstation, cluster: string): Promise<string> {
  const output = await machine.must(await readInstaller(laptop, cluster))
  match(output, /root in both directions/)
  return lastPin(output) ?? ''
}

/** Makes a machine a node, as its user and the cluster's owner would together. */
export async function pairByPin(laptop: Laptop, machine: Workstation): Promise<void> {
  const pin = await showPin(laptop, machine, 'lab')
  match(await laptop.run(`muster pair ${pin} --cluster lab --yes`), /is the node .* and has run a job/)
  const boot = await machine.must("journalctl --output=cat --unit='muster-*' | grep muster-bootstrap:")
  doesNotMatch(boot, /fetching the agent/, "the worker takes its host's agent")
}

/** Lets Slurm give an unresponsive worker up after one minute instead of twenty. It applies at the next `muster up`. */
export function shortenWorkerTimeout({ home }: Laptop): void {
  editDefinition(join(home, 'lab.yaml'), ['services', 0, 'parameters', 'settings'], 'SlurmdTimeout=60')
}

/**
 * Runs a sweep, and checks that each task has left exactly one result.
 *
 * @returns the worker that ran each task
 */
export async function runSweep(laptop: Laptop, taskCount: number, seconds: number): Promise<readonly string[]> {
  const task = `sleep ${seconds}; hostname >>result-{}`
  await laptop.run(
    `rm -rf sweep; mkdir sweep; cd sweep; muster run --yes --array 1-${taskCount} -- sh -c '${task}' 2>&1`,
  )
  return Array.from({ length: taskCount }, (_, index) => {
    const result = readFileSync(join(laptop.home, `sweep/result-${index + 1}`), 'utf8')
    match(result, /^worker-[\w-]+\n$/)
    return result.trim()
  })
}
