import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { expect, test } from 'vitest'

const CLIENT = 'c'.repeat(43)
const KEY = `ssh-ed25519 ${'A'.repeat(68)}`
/** Node.js and the sources may be in root's home, so that is covered only once they have been loaded. */
const IN_EMPTY_MACHINE = `for folder in /run /var/lib; do mount -t tmpfs tmpfs $folder; done
coproc "$1" "$2" gateway serve
exec 3<&"\${COPROC[0]}" 4>&"\${COPROC[1]}"
read -r <&3
mount -t tmpfs tmpfs /root
echo "$3" >&4; head -n 1 <&3
grep ":$(stat -c %i /run/muster-gateway.lock) " /proc/locks | grep -w "$COPROC_PID" || cat /root/.ssh/authorized_keys
printf '%s\\n' "$3" 'constructor {}' >&4; cat <&3`

test('an idle connection leaves the gateway unlocked, and an unknown request ends it', { tags: ['namespaces'] }, () => {
  const request = `authorize ${JSON.stringify({ clients: [CLIENT], added: [{ client: CLIENT, key: KEY }] })}`
  const args = [process.execPath, join(import.meta.dirname, '../../src/main.ts'), request]
  const { stdout, stderr } = spawnSync('unshare', ['--mount', 'bash', '-ec', IN_EMPTY_MACHINE, 'bash', ...args], {
    encoding: 'utf8',
    timeout: 60_000,
  })
  expect(stdout, stderr).toBe(`{}\n${KEY} muster-client:${CLIENT}\n{}\n`)
  expect(stderr).toContain('is not valid')
})
