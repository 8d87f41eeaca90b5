import { Secret } from '@muster/protocol/secret.ts'
import { describe, expect, test } from 'vitest'
import type { ParameterSources } from '../../src/parameters/fill-in.ts'
import { renderContext } from '../../src/parameters/render-context.ts'
import { planContext } from '../../src/plan/plan-context.ts'
import { describeResource } from '../../src/resources/describe.ts'
import type { Resource } from '../../src/resources/resource.ts'
import { decodeContext } from '../../src/userdata/decode.ts'
import { FACTS } from '../example-facts.ts'

const POOL = `#!/bin/sh
echo "$PARAMETER_WORKERS" > /etc/slots
exit 0

[parameters]
workers = integer
workers.default = 4
workers.maximum = 64
workers.help = Slots for jobs
pool-password = secret

[cernvm]
environment=SLOTS={{parameter.workers}}
users=pool:pool:{{parameter.pool-password}}
`

function given(values: Readonly<Record<string, string>>, kept: Readonly<Record<string, string>> = {}) {
  return { given: new Map(Object.entries(values)), kept: new Map(Object.entries(kept)) }
}

function plan(text: string, parameters?: ParameterSources) {
  const result = planContext(decodeContext(text), FACTS, { parameters })
  const problems = result.diagnostics.map(({ code, span }) => `${code}:${span.start.line}`)
  return { ...result, problems, resources: result.plan?.resources ?? [] }
}

/** Everything that a plan would write, secrets revealed. */
function written(text: string, parameters?: ParameterSources): string {
  return JSON.stringify(revealed(plan(text, parameters).resources))
}

describe('the parameters of a context', () => {
  test('are substituted into options and passed to the script as variables', () => {
    const { resources, problems } = plan(POOL, given({ workers: '8', 'pool-password': 'it is $(secret)' }))
    // The password only goes to the machine, so there is no advice to hash it.
    expect(problems).toEqual([])
    const script = resources.find((one) => one.kind === 'script')
    expect(script?.text.reveal()).toContain("#!/bin/sh\nPARAMETER_WORKERS='8'\necho")
    expect(script?.text.reveal()).not.toContain('secret')
    expect(JSON.stringify(resources)).toContain('"SLOTS","value":"8"')
    const password = resources.find((one) => one.kind === 'password')
    expect(password?.password.form === 'plain' && password.password.secret.reveal()).toBe('it is $(secret)')
  })

  test('have a default, or must be filled in before anything is applied', () => {
    const { resources, problems, diagnostics } = plan(POOL, given({}))
    expect(resources).toEqual([])
    expect(problems).toContain('parameter-missing:10')
    expect(diagnostics.find(({ code }) => code === 'parameter-missing')?.message).toContain('"pool-password"')
    expect(written(POOL, given({ 'pool-password': 'x' }))).toContain('"SLOTS","value":"4"')
  })

  test('use example values in a preview', () => {
    const { plan: previewed, problems } = plan(POOL)
    expect(previewed).toBeDefined()
    expect(problems).toEqual([])
  })

  test('keep their previous values unless new ones are given', () => {
    const kept = { 'pool-password': 'old', workers: '9', gone: 'x' }
    expect(written(POOL, given({}, kept))).toContain('"SLOTS","value":"9"')
    expect(written(POOL, given({ workers: '7' }, kept))).toContain('"SLOTS","value":"7"')
  })

  test('reject wrong types, out-of-range values and unknown names without echoing secrets', () => {
    const refusal = (values: Readonly<Record<string, string>>) =>
      plan(POOL, given({ 'pool-password': 'x', ...values })).diagnostics.find(
        ({ code }) => code === 'parameter-refused',
      )
    expect(refusal({ workers: 'many' })?.message).toContain('"workers"')
    expect(refusal({ workers: '65' })?.message).toContain('at most 64')
    expect(refusal({ wrokers: '6' })?.hint).toBe('Did you mean "workers"?')
    expect(refusal({ 'pool-password': 'geheim\nfoo=1' })?.message).not.toContain('geheim')
    expect(refusal({ 'pool-password': 'x'.repeat(1024 * 1024) })?.message).toContain('"pool-password"')
  })

  test('are reported when unused or undeclared', () => {
    const text = '[parameters]\na = text\n[cernvm]\nenvironment=A={{parameter.b}},B=1\nshell={{parameter.c}}\n'
    const { problems, resources } = plan(text)
    expect(problems).toEqual(['parameter-unused:2', 'parameter-unknown:4', 'parameter-unknown:5'])
    expect(JSON.stringify(resources)).toContain('"key":"B"')
    expect(JSON.stringify(resources)).not.toContain('"key":"A"')
  })

  test('are never substituted into the text of a script', () => {
    const text = '#!/bin/sh\nrm -r {{parameter.folder}}\nexit 0\n[parameters]\nfolder = text\n[cernvm]\nshell=/bin/sh\n'
    const { diagnostics, resources } = plan(text, given({ folder: '/' }))
    expect(diagnostics.find(({ code }) => code === 'parameter-in-script')?.hint).toBe('Write "$PARAMETER_FOLDER".')
    expect(resources.some((one) => one.kind === 'script')).toBe(false)
  })

  test('are rejected where they cannot be substituted, with the line and a hint', () => {
    const block = '[ucernvm-begin]\ncvmfs_tag={{parameter.a}}\ncvmfs_server={{parameter.b}}\n[ucernvm-end]\n'
    const text = `[parameters]\na = text\n[amiconfig]\nplugins={{parameter.a}}\n${block}[cernvm]\nshell=/bin/sh\n`
    const { problems } = plan(text)
    expect(problems).toContain('parameter-misplaced:4')
    expect(problems).toContain('parameter-in-boot-block:6')
    expect(problems).toContain('parameter-unknown:7')
    expect(problems.filter((one) => one.startsWith('parameter-unused'))).toEqual([])
    const rendered = renderContext(text, given({ a: 'x' }))
    expect(rendered.text).toBeUndefined()
    expect(rendered.diagnostics.map(({ code }) => code)).toEqual(['parameter-misplaced', 'parameter-unknown'])
  })

  test('do not reveal secrets in plan descriptions', () => {
    const text = '[parameters]\nkey = secret\n[cernvm]\nproxy=http://me:{{parameter.key}}@squid:3128\n'
    const { resources } = plan(text, given({ key: 'Tr0ub4dor' }))
    expect(JSON.stringify(resources)).toContain('Tr0ub4dor')
    expect(resources.map(describeResource).join('\n')).not.toContain('Tr0ub4dor')
  })
})

describe('a declaration', () => {
  const problemsOf = (lines: string) =>
    plan(`[parameters]\n${lines}\n[cernvm]\nenvironment=A={{parameter.a}}\n`)
      .diagnostics.filter(({ code }) => code === 'parameter-invalid')
      .map(({ span, message, hint = '' }) => `${span.start.line}:${span.start.column} ${message}. ${hint}`)

  test('has a known type and matching attributes', () => {
    expect(problemsOf('a = integr')).toEqual(['2:5 "integr" is not a valid parameter type. Did you mean "integer"?'])
    expect(problemsOf('a = integer\na.maximun = 3')[0]).toContain(
      '3:1 Unknown parameter attribute "maximun". Did you mean',
    )
    expect(problemsOf('a = integer\na.maximum = x')[0]).toContain('3:13 The "maximum" attribute is not an integer')
    expect(problemsOf('a = integer\na.default = x')[0]).toContain('3:13 Invalid default for "a"')
    expect(problemsOf('a = choice')[0]).toContain('Write a.choices = ')
    expect(problemsOf('a = text\nb.help = x')[0]).toContain('The parameter "b" is not declared')
    expect(problemsOf('a = text\na_b = text')[0]).toContain('is not a valid parameter name')
  })

  test('cannot give a secret a default', () => {
    expect(problemsOf('a = secret\na.default = hunter2')[0]).toMatch(/3:1 The secret "a" cannot have a default/)
  })
})

describe('a rendered context', () => {
  const values = given({ workers: '8', 'pool-password': "it's $(secret)" })

  test('is equivalent to the context with its values, for parsers without parameter support', () => {
    const { text = '' } = renderContext(POOL, values)
    expect(text).toBe(`#!/bin/sh
PARAMETER_WORKERS='8'
echo "$PARAMETER_WORKERS" > /etc/slots
exit 0

[cernvm]
environment=SLOTS=8
users=pool:pool:it's $(secret)
`)
    const bare = (resources: readonly Resource[]) =>
      resources.map(({ origin: _, secrets: __, ...rest }) => JSON.stringify(revealed(rest))).join('\n')
    expect(bare(plan(text).resources)).toBe(bare(plan(POOL, values).resources))
  })

  test('keeps comments and everything else, wherever the section is', () => {
    const around = '# Pool\n\n[cernvm]\nshell=/bin/sh\n'
    const section = '[Parameters]\n# slots\nworkers = integer\n\n'
    const end = '# People\n[hostname]\nhostname={{parameter.workers}}\n'
    expect(renderContext(around + section + end, given({ workers: '2' })).text).toBe(
      around + end.replace('{{parameter.workers}}', '2'),
    )
  })

  test('is rejected for the same reasons as on a machine', () => {
    const codes = (text: string, sources: ParameterSources) => {
      const { text: rendered, diagnostics } = renderContext(text, sources)
      expect(rendered).toBeUndefined()
      return diagnostics.map(({ code }) => code)
    }
    expect(codes(POOL, given({}))).toEqual(['parameter-missing'])
    expect(codes(POOL, given({ 'pool-password': 'a,b:b:c' }))).toEqual(['parameter-refused'])
  })
})

function revealed(value: unknown): unknown {
  if (value instanceof Secret) return value.reveal()
  if (Array.isArray(value)) return value.map(revealed)
  if (typeof value !== 'object' || value === null) return value
  return Object.fromEntries(Object.entries(value).map(([key, inner]) => [key, revealed(inner)]))
}
