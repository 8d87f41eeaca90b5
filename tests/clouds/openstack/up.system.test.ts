import { copyFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { outputOf, PROJECT_ROOT, startProgram } from '../../program.ts'
import { until } from '../../until.ts'
import { startDebianImages } from '../fakes/debian-images.ts'
import { addImage } from './catalog.ts'
import { folderWith, openSite, type Site } from './site.ts'

/** Returns the `muster` command of a computer that has only a `clouds.yaml`. */
function laptopOf({ variables }: Site, imageMirror = '') {
  const auth = Object.fromEntries(
    Object.entries(variables).map(([key, value]) => [key.slice('OS_'.length).toLowerCase(), value]),
  )
  const home = folderWith(JSON.stringify({ clouds: { site: { auth } } }))
  // Nothing boots, so these are never uploaded.
  for (const name of ['muster-cloud-agent', 'muster-coordinator']) copyFileSync('/bin/true', join(home, name))
  const env = {
    HOME: home,
    USER: 'ada',
    MUSTER_IMAGE_MIRROR: imageMirror,
    MUSTER_PROGRAMS: home,
    XDG_CONFIG_HOME: join(home, '.config'),
    XDG_STATE_HOME: join(home, 'state'),
  }
  return (...args: readonly string[]) =>
    startProgram(process.execPath, [join(PROJECT_ROOT, 'cli/src/main.ts'), ...args], { cwd: home, env })
}

test('muster up and muster down carry on after kill -9, and leave nothing', async () => {
  const site = await openSite()
  await site.giveFlavor('SCS-4V-8', { vcpus: 4, ram: 8192, disk: 0 })
  await site.giveFlavor('a1.small', {}, { 'capabilities:cpu_info:arch': 'aarch64' })
  await site.giveFlavor('g1.small', {}, { 'resources:VGPU': '1' })
  const image = await addImage(site.admin, 'Featured-Ubuntu24')
  onTestFinished(() => site.admin<undefined>('image', 'DELETE', `/v2/images/${image}`))
  const before = await site.inventory()
  const mirror = await startDebianImages()
  onTestFinished(mirror.close)
  const listImports = () => site.admin('image', 'GET', `/v2/images?owner=${site.project}`)
  const muster = laptopOf(site, mirror.url)
  const killWhen = async (command: string, isReached: (output: string) => boolean | Promise<boolean>) => {
    const program = muster(command, '--yes')
    await until(`${command} to get there`, async () => {
      const output = program.stdout() + program.stderr()
      if (program.child.exitCode !== null) throw new Error(`${command} has ended:\n${output}`)
      return (await isReached(output)) || undefined
    }).finally(() => program.stop('SIGKILL'))
  }
  const isExposed = async () =>
    JSON.stringify(await site.admin('network', 'GET', `/v2.0/floatingips?project_id=${site.project}`)).includes(
      '"fixed_ip_address":"',
    )

  const limitVolumes = (volumes: number) =>
    site.admin('volume', 'PUT', `/os-quota-sets/${site.project}`, { quota_set: { volumes } })
  await limitVolumes(4)
  const refused = await muster('up', '--yes').ended
  const plan = refused.stdout + refused.stderr
  expect(plan).toContain('the remaining quota is 4 volumes. This plan needs 5 to run a job')
  await limitVolumes(10)
  expect(plan).toMatch(/gateway and coordinator.*SCS-4V-8.*debian-13/)
  expect(await listImports()).toMatchObject({ images: [] })
  expect(await site.inventory()).toEqual(before)

  for (const step of [
    'this computer uploads it',
    'Creating subnet',
    'Allocating a floating IP',
    "Creating the gateway's state volume",
  ]) {
    await killWhen('up', (output) => output.includes(step))
  }
  // By default, Glance downloads only from ports 80 and 443, so this was an upload.
  expect(await listImports()).toMatchObject({ images: [{ status: 'active', disk_format: 'raw' }] })
  // A refusal by Nova leaves the same state as a kill between the port and the server, which is hard to time.
  const limitMetadata = (metadata_items: number) =>
    site.admin('compute', 'PUT', `/os-quota-sets/${site.project}`, { quota_set: { metadata_items } })
  await limitMetadata(0)
  await expect(outputOf(muster('up', '--yes', '--set', 'metadata=cern-waitdns=false'))).rejects.toThrow(
    'metadata items',
  )
  await limitMetadata(10)
  await killWhen('up', isExposed)
  await killWhen('up', (output) => output.includes('Waiting for the gateway to boot'))
  const counts = Object.entries(await site.inventory()).map(([kind, rows]) => [kind, rows.length])
  // The second volume is the root disk, and the second port the router's.
  expect(Object.fromEntries(counts)).toMatchObject({
    servers: 1,
    volumes: 2,
    networks: 2,
    routers: 1,
    ports: 2,
    addresses: 1,
    groups: 3,
  })

  // Nova deletes a server even if it cannot delete its root volume.
  const [volumes = []] = await site.openstack('volume list --long')
  const root = volumes.find(({ Bootable }: { Bootable: string }) => Bootable === 'true')?.ID
  const [, snapshots = []] = await site.openstack(
    `volume snapshot create --force --volume ${root} mine`,
    'volume snapshot list',
  )

  for (const step of ['Deleting the gateway', 'Deleting security group'])
    await killWhen('down', (output) => output.includes(step))
  await expect(outputOf(muster('down', '--yes'))).rejects.toThrow(`root volume ${root} cannot be deleted`)
  await site.admin('volume', 'DELETE', `/snapshots/${snapshots[0]?.ID}`)
  await until(
    'the snapshot to go',
    async () => (await site.openstack('volume snapshot list'))[0]?.length === 0 || undefined,
  )
  const other = laptopOf(site)
  const [gateway = ''] = /gw[0-9a-f]{10}/.exec((await other('down', '--yes').ended).stderr) ?? []
  await outputOf(other('down', '--yes', '--gateway', gateway))
  expect(await listImports()).toMatchObject({ images: [] })
  expect(await site.inventory()).toEqual(before)
})
