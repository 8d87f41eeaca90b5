import { expect, test } from 'vitest'
import { planText } from './plan-text.ts'

const UNIT = '/etc/systemd/system/jupyter.service'
const plan = (options: string, id = 'debian', version = '13') =>
  planText(`[amiconfig]\nplugins=jupyter\n[cernvm]\nusers=ada:ada:\n[jupyter]\n${options}\n`, {
    os: { id, version, name: id },
  })

test.each([
  ['debian', '13', 'lab', 'jupyterlab', false],
  ['debian', '12', 'lab', 'python3-venv', true],
  ['debian', '12', 'notebook', 'jupyter-notebook', false],
  ['ubuntu', '24.04', 'lab', 'python3-venv', true],
  ['ubuntu', '26.04', 'lab', 'python3-venv', true],
  ['rocky', '9.5', 'notebook', 'python3', true],
])('on %s %s, the %s interface needs the package %s', (id, version, name, needed, isFromPypi) => {
  const planned = plan(`user=ada\ninterface=${name}`, id, version)
  expect(planned.diagnostics).toEqual([])
  expect(planned.of('package')[0]?.name).toBe(needed)
  expect(planned.of('command').map(({ runAs, argv }) => [runAs, argv.join().includes('pip install')])).toEqual([
    ['ada', isFromPypi],
  ])
  expect(planned.file(UNIT)).toContain(`PATH=/opt/jupyter/bin:$$PATH exec jupyter-${name} `)
  expect(planned.of('service')[0]?.needs).toContain(`package:${needed}`)
})

test('checks the port that Jupyter listens on', () => {
  const planned = plan('user=ada\nport=9000')
  expect(planned.file(UNIT)).toContain('--ip=127.0.0.1 --port=9000 ')
  expect(planned.of('check')).toMatchObject([{ probe: { url: 'http://127.0.0.1:9000/api' } }])
})

test.each(['user=root', 'user=ada%n', 'user=', 'port=9000'])('runs nothing with %s', (options) => {
  const planned = plan(options)
  expect(planned.codes.join()).toContain('error:')
  expect(planned.file(UNIT)).toBeUndefined()
})
