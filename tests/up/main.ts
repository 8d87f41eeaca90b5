import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { installNeeds } from '../needs/install.ts'
import { PROJECT_ROOT } from '../program.ts'
import { createLaptop } from './laptop.ts'
import { startSite } from './site.ts'

/** `node tests/up/main.ts`: keeps the site and the laptop of the `up` test running, for trying things by hand. */
async function main(): Promise<void> {
  const stopped = Promise.race([once(process, 'SIGINT'), once(process, 'SIGTERM')])
  await installNeeds(['lxd-clouds', 'system-tools'], report)
  await using site = await startSite()
  using laptop = await createLaptop(site)
  const folder = dirname(laptop.shell)
  const install = `cd "\${1:-${PROJECT_ROOT}}"
npm install --global --offline --no-audit --prefix ${folder}/usr $(${process.execPath} --input-type=module --eval "
  const { cachedCliPackage } = await import('./packaging/src/npm-packages.ts')
  console.log((await cachedCliPackage()).file)")`
  writeFileSync(join(folder, 'install'), `#!/bin/sh -e\n${install}\n`, { mode: 0o755 })
  report(`Install or update Muster on the laptop:\n  ${folder}/install [CHECKOUT]`)
  report(`Open a shell on the laptop, or run a command there:\n  ${laptop.shell} [COMMAND]`)
  const lxc = `LXD_DIR=${site.folder}/lxd LXD_CONF=${site.folder}/lxc lxc`
  report(`List the instances as an administrator:\n  ${lxc} list --all-projects`)
  report('Press Ctrl-C to stop everything.')
  await stopped
}

function report(line: string): void {
  process.stdout.write(`${line}\n`)
}

await main()
