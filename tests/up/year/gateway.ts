import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { launchChromium, openPage } from '../../browser/chromium.ts'
import { CHROMIUM } from '../../needs/catalog.ts'
import { until } from '../../until.ts'
import { findInstance, inCloud, inInstance, listVolumes } from '../instances.ts'
import type { Laptop } from '../laptop.ts'
import { addComputer, addUser, eventually, invite, type Lab, listOtherUsers, ssh, up } from './lab.ts'

/* The operations on the gateway, and on the computers from which Ada manages it. */

/** Deletes the gateway's instance behind Muster's back. */
export async function destroyGateway(lab: Lab): Promise<void> {
  await inCloud(lab, 'delete', '--force', (await findInstance(lab, 'gateway')).name)
}

/** The coordinator is restored from the laptop's backup, which includes a change that was made after `up`. */
export async function loseGatewayState(lab: Lab): Promise<void> {
  const user = await addUser(lab)
  const head = await findInstance(lab, 'head-0')
  await destroyGateway(lab)
  const state = (await listVolumes(lab)).find(({ gateway }) => gateway !== undefined)
  await lab.site.lxc(['storage', 'volume', 'delete', '--project', 'cloud-a', 'default', `${state?.name}`])
  await up(lab)
  expect(await lab.ada.run('muster cluster user list lab')).toContain(user)
  expect(await findInstance(lab, 'head-0')).toEqual(head)
  await invite(lab)
}

/** Any command renews an expired token over ssh, and `up` replaces an expiring cloud credential. */
export async function renewCredentials(lab: Lab): Promise<void> {
  const expire = `s/("expiresAt": ?")[0-9]{4}/\\12020/; s/("token": ?")/\\1x/`
  await lab.ada.run(`sed -i -E '${expire}' .config/muster/credentials.json`)
  expect(await lab.ada.run('muster cluster list')).toContain('lab')
  const { name } = await findInstance(lab, 'gateway')
  await inInstance(lab, name, 'touch ~muster-cloud-agent/credential-expiring')
  expect(await up(lab)).toContain('replaces its cloud credential')
  await inInstance(lab, name, 'test ! -e ~muster-cloud-agent/credential-expiring')
}

/** The gateway and the head run their updates, and put off their reboots. A job must be running. */
export async function updateSystems(lab: Lab): Promise<void> {
  const [gateway, head] = [(await findInstance(lab, 'gateway')).name, (await findInstance(lab, 'head-0')).name]
  // As an update would, this leaves the daemon running from a deleted file.
  const replace = 'cd /usr/sbin; cp -p munged munged.new; mv munged.new munged; systemctl show -P MainPID munge'
  const munged = await inInstance(lab, head, replace)
  const update = 'systemctl is-active muster-updates.timer; systemctl start muster-updates; touch /run/reboot-required'
  for (const name of [gateway, head]) await inInstance(lab, name, update)
  const reboot = 'systemctl start muster-reboot; systemctl show -P Result muster-reboot'
  expect(await inInstance(lab, gateway, reboot)).toBe('exec-condition')
  expect(await inInstance(lab, head, 'pidof munged')).not.toBe(munged)
  await eventually(async () =>
    expect(await lab.ada.run('muster status')).toMatch(/gateway of cloud-a: a reboot.*head-0: a reboot/s),
  )
  // Otherwise they would reboot in the middle of a later operation.
  for (const name of [gateway, head]) await inInstance(lab, name, 'rm /run/reboot-required')
}

/** Links a new computer of Ada's. The linking file stays in her laptop's home, as `HOSTNAME.json`. */
export async function linkComputer(lab: Lab, hostname: string): Promise<Laptop> {
  const computer = await addComputer(lab, hostname)
  await lab.ada.run(`muster device export ${hostname}.json`)
  await computer.run(`muster device import ${lab.ada.home}/${hostname}.json`)
  return computer
}

/** A second computer is linked with a file that works once. It links a browser, and rebuilds the gateway. */
export async function workFromDesktop(lab: Lab): Promise<void> {
  const { ada } = lab
  const hostname = `desktop-${lab.batchJobs.length}`
  const devices = await listDevices(ada)
  const desktop = await linkComputer(lab, hostname)
  expect(await listDevices(ada)).toEqual([...devices, `muster on ${hostname}`])
  await expect(
    desktop.run(`XDG_CONFIG_HOME=$HOME/thief muster device import ${ada.home}/${hostname}.json`),
  ).rejects.toThrow('has been used already')
  expect(await desktop.run('mkdir work; cd work; muster run -- cat /home/shared/paper')).toContain('draft')
  // This needs a session, which is approved over ssh.
  expect(await ada.run(`muster token create ci-${hostname} --scope account:read`)).toContain('mst_')
  await linkBrowser(lab, desktop)

  await destroyGateway(lab)
  // Without a file, the definition must come from the coordinator, and not from the template.
  expect(await desktop.run('muster up --yes; cat lab.yaml')).toContain('idleSeconds: 30')
  await invite(lab)
}

/** `muster open` signs a browser in, and links it once. */
async function linkBrowser({ site }: Lab, computer: Laptop): Promise<void> {
  const chromium = join(computer.home, 'chromium')
  const script = `#!/bin/sh\nexec nsenter --net=/run/netns/${site.control.namespace} ${CHROMIUM} "$@"`
  writeFileSync(chromium, script, { mode: 0o755 })
  await using browser = await launchChromium(chromium)
  const { page } = await openPage(browser)
  const { page: stranger } = await openPage(browser)
  const before = await listDevices(computer)
  for (const _ of ['new browser', 'linked browser']) {
    await using open = await startOpen(computer)
    const guess = await stranger.goto(`http://127.0.0.1:${open.url.split('=').at(-1)}/?code=guess`).catch(String)
    expect(typeof guess === 'string' ? guess : `${guess?.status()}`).toMatch(/403|RESPONSE_CODE_FAILURE/)
    await page.goto(open.url)
    await page.getByRole('link', { name: 'Clouds' }).first().click()
    await page.getByRole('button', { name: 'Add a cloud' }).click()
    await page.getByText('muster up --add-cloud NAME').waitFor()
    await page.goto(new URL('/settings', open.url).href)
    await page.getByText('muster on laptop', { exact: true }).waitFor()
    expect(await listDevices(computer)).toEqual([...before, expect.stringContaining('Linux')])
    await stranger.goto(open.url)
    await stranger.getByText('Each link works once').waitFor()
    await expect(computer.run('muster open')).rejects.toThrow('is in use')
  }
}

async function startOpen(computer: Laptop) {
  const program = computer.start('exec muster open --no-browser')
  const url = await until('the link', () => {
    if (program.child.exitCode !== null) throw new Error(program.stderr())
    return /http:\S+port=\d+/.exec(program.stderr())?.[0]
  })
  return { url, [Symbol.asyncDispose]: async () => void (await program.stop('SIGINT')) }
}

async function listDevices(computer: Laptop): Promise<readonly string[]> {
  const { clients } = JSON.parse(await computer.run('muster device list --json'))
  return clients.map(({ name }: { name: string }) => name)
}

/** Ada loses all of her computers. A new one takes over with the cloud's credentials alone, and locks the others out. */
export async function takeOver(lab: Lab): Promise<void> {
  const lost = lab.ada
  const replacement = await addComputer(lab, 'replacement')
  const named = `--cloud cloud-a --gateway ${(await findInstance(lab, 'gateway')).gateway} --yes`
  await expect(replacement.run(`muster up ${named}`)).rejects.toThrow('muster device recover')
  await replacement.run(`muster device recover ${named} --keep ${listOtherUsers(lab).join()}`)
  lab.ada = replacement
  expect(await ssh(replacement, 'id -un')).toBe('ada')
  expect(await listDevices(replacement)).toEqual(['muster on replacement'])
  await up(lab)
  await invite(lab)
  await expect(lost.run('ssh -oBatchMode=yes -oStrictHostKeyChecking=no lab true')).rejects.toThrow()
  await expect(lost.run('muster token create thief --scope account:read')).rejects.toThrow('Permission denied')
}
