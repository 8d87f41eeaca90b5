import { expect, test } from 'vitest'
import { startStockMachine } from './stock-machine.ts'

const CONTEXT = `#cloud-config
users:
  - name: {{parameter.user}}
    shell: /bin/bash
    sudo: ALL=(ALL) NOPASSWD:ALL
packages: [sudo]
write_files:
  - { path: /etc/app.conf, content: "port=PORT greeting={{parameter.greeting}}" }
  - { path: /root/setup.sh, content: "echo ran >> /root/runs" }
  - { path: "/home/{{parameter.user}}/notes", owner: "{{parameter.user}}", content: mine }
manage_etc_hosts: localhost
hostname: lab
runcmd:
  - sed -i s/PORT/80/ /etc/app.conf
  - sh /root/setup.sh && rm /root/setup.sh
  - echo "$PARAMETER_USER:sesame" | chpasswd

[parameters]
user = text
user.default = ada
greeting = text
greeting.default = a: "b" #c

[checks]
sudo = command: runuser -u {{parameter.user}} -- sudo -n true
`

test('a cloud-config with parameters and sections keeps what its runcmd did', {
  tags: ['nspawn-machines'],
  timeout: 600_000,
}, async () => {
  await using machine = await startStockMachine({ packages: ['sudo'] })
  const state = () =>
    machine.must('cat /etc/app.conf; echo; cat /root/runs; ls /root/setup.sh || true; passwd -S ada | cut -d" " -f2')
  const first = await machine.apply(CONTEXT)
  expect(first.code, first.stdout + first.stderr).toBe(0)
  expect(await state()).toBe('port=80 greeting=a: "b" #c\nran\nP')
  expect(await machine.must('stat -c %U /home/ada /home/ada/notes; getent hosts lab | wc -l')).toBe('ada\nada\n1')

  await machine.must('echo changed > /home/ada/notes')
  const second = await machine.apply(CONTEXT)
  expect(second.code).toBe(0)
  expect(await state()).toBe('port=80 greeting=a: "b" #c\nran\nP')
  expect(await machine.must('cat /home/ada/notes')).toBe('changed')

  expect((await machine.apply(CONTEXT, '--set', 'greeting=hello', '--rerun')).code).toBe(0)
  expect(await state()).toBe('port=80 greeting=hello\nran\nran\nP')
})
