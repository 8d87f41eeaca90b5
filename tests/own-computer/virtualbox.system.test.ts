import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { startRealVirtualBox } from '../hypervisors/real-virtualbox.ts'
import { installVBoxManage, withQemuEngine } from '../hypervisors/virtualbox-stand-in.ts'
import { createComputer } from './computer.ts'

test('muster vm run boots a stock image in VirtualBox', { tags: ['own-computer'], timeout: 30 * 60_000 }, async () => {
  await using computer = await createComputer()
  await using vbox = withQemuEngine(await startRealVirtualBox(computer.home), computer.home, computer.shell)
  await using _ = await installVBoxManage(computer.bin, vbox.run)
  await computer.write('page.context', readFileSync(new URL('page.context', import.meta.url), 'utf8'))

  await computer.run(
    'muster vm run page.context --hypervisor virtualbox --yes --no-open --cpus 1 --disk 12 --set message=hello',
  )
  expect.soft((await vbox.run('list', 'vms')).output).toContain('muster-page-')
  expect.soft(await computer.run('curl -s --retry 6 --retry-all-errors http://localhost:8000/')).toBe('hello')
  expect.soft(await computer.run('ssh page df -BG --output=source,size /')).toMatch(/\/dev\/sd.* 12G/)
  expect.soft(await computer.run(`ssh page 'bash -c ": </dev/tcp/10.0.2.2/8000" && echo reached'`)).toBe('reached')

  await computer.run('muster vm stop page')
  expect.soft(await computer.run('tail .local/state/muster/vms/page/console.log')).toContain('Power down')
  await computer.run('muster vm delete page --yes')
  for (const kind of ['vms', 'hdds']) expect(await vbox.run('list', kind)).toEqual({ isOk: true, output: '' })
})
