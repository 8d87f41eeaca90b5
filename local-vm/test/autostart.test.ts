import { expect, test } from 'vitest'
import { autostartOf } from '../src/computer/autostart.ts'
import type { VmEnvironment } from '../src/deps.ts'

const VARIABLES = { PATH: '/opt/qemu', MUSTER_TOKEN: 'hunter2', AWS_SECRET_ACCESS_KEY: 'hunter2' }

function autostartOn(platform: VmEnvironment['platform']) {
  const folders = { home: '/ada', workingFolder: '/ada', configFolder: '/ada/.config/muster', stateFolder: '/state' }
  const variables = { variables: VARIABLES, childEnv: { PATH: VARIABLES.PATH } }
  return autostartOf(
    { ...folders, ...variables, hostname: 'laptop', command: ['/R&D 100%/muster'], platform },
    '/state',
  )
}

test.each(['linux', 'macos'] as const)('the listener on %s keeps PATH, but no credentials', (platform) => {
  const text = autostartOn(platform).file?.text
  expect(text).toContain('/opt/qemu')
  expect(text).not.toContain('hunter2')
})

test('the path of the program is escaped for each system', () => {
  expect(autostartOn('linux').file?.text).toContain('ExecStart=:"/R&D 100%%/muster" "vm"')
  expect(autostartOn('macos').file?.text).toContain('<string>/R&#38;D 100%/muster</string>')
  expect(autostartOn('windows').enable).toContain('conhost.exe --headless "/R&D 100%/muster" "vm" "listen" "/state"')
})
