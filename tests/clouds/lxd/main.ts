import { once } from 'node:events'
import { testImage } from '../../image/test-image.ts'
import { installNeeds } from '../../needs/install.ts'
import { explainMissing } from '../../needs/missing.ts'
import { startLxdClouds } from './lxd-clouds.ts'

/** `node tests/clouds/lxd/main.ts`: runs two clouds for experiments, until Ctrl-C. Needs root. */
async function main(): Promise<number> {
  await installNeeds(['lxd-clouds', 'system-tools'], report)
  const missing = explainMissing('lxd-clouds')
  if (missing !== undefined) {
    report(missing)
    return 78
  }
  const ended = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
  const { archive = '' } = await testImage('stock', { hasArchive: true })
  const bed = await startLxdClouds()
  try {
    await bed.addImage(archive, 'debian')
    for (const { name, url, credentials, fingerprint } of bed.clouds) {
      report(`\nendpoint = ${url}\nproject = ${name}\ncredentials = ${credentials}\nfingerprint = ${fingerprint}`)
    }
    report(
      `\nThese addresses are reachable only in the control network: ip netns exec ${bed.control.namespace} COMMAND`,
    )
    report(
      `List the instances as an administrator: LXD_DIR=${bed.folder}/lxd LXD_CONF=${bed.folder}/lxc lxc list --all-projects`,
    )
    report('Press Ctrl-C to stop everything.')
    await ended
  } finally {
    await bed.remove()
  }
  return 0
}

function report(line: string): void {
  process.stdout.write(`${line}\n`)
}

process.exitCode = await main()
