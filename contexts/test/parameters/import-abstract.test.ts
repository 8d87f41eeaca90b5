import { expect, test } from 'vitest'
import { importAbstract } from '../../src/parameters/import-abstract.ts'
import { planContext } from '../../src/plan/plan-context.ts'
import { decodeContext } from '../../src/userdata/decode.ts'
import { FACTS } from '../example-facts.ts'

const FORM = `
<script>document.write("<input name='values[general][shell]' value='evil'>")</script>
<table class="plain">
  <tr><th width="150">Where do you work?</th><td>
    <select name="values[general][organisation]">
      <option value="ALICE">Alice</option><option value="ATLAS" selected="selected">Atlas</option>
    </select></td></tr>
  <tr><th>Password:</th><td><input type="password" name="values[general][users][1][password]"/></td></tr>
</table>
<input type="hidden" name="values[general][users][1][name]" value="student"/>
<input type="hidden" name="values[general][users][1][group]" value="users"/>
<input type="hidden" name="values[general][cvm_version]" value="uCernVM"/>
<input type=text name="values[general][environment][COURSE]" value="A &amp; B">
<input name="values[squid][cache_dir_size]" value="5000"/>
<input name="values[custom][text]" value="any"/>`

const STORED = {
  values: { name: 'School' },
  enabled: { 'cvmo.core.plugin.squid.Squid': 1 },
  abstract: { html_body: FORM },
}

test('the form of an abstract context becomes parameters, and its hidden fields become values', () => {
  const imported = importAbstract(JSON.stringify(STORED))
  expect(imported?.notes).toEqual(['"custom.text" has no equivalent in a context and was skipped'])
  expect(imported?.text).toBe(`[amiconfig]
plugins=cernvm squid

[parameters]
organisation = choice
organisation.choices = ALICE, ATLAS
organisation.default = ATLAS
organisation.help = Where do you work?
users-1-password = secret
users-1-password.help = Password
environment-course = text
environment-course.default = A & B
cache-dir-size = text
cache-dir-size.default = 5000

[cernvm]
organisations={{parameter.organisation}}
environment=COURSE={{parameter.environment-course}}
users=student:users:{{parameter.users-1-password}}

[squid]
cache_dir_size={{parameter.cache-dir-size}}
`)
  const { plan, diagnostics } = planContext(decodeContext(imported?.text ?? ''), FACTS)
  expect(plan?.resources.some((one) => one.kind === 'user' && one.name === 'student')).toBe(true)
  expect(diagnostics.filter(({ severity }) => severity !== 'info')).toEqual([])
})

test('other texts are not recognized as abstract contexts', () => {
  for (const text of ['', '{}', '[cernvm]\n', '{"values":{},"enabled":{}}'])
    expect(importAbstract(text)).toBeUndefined()
  const hostile = { ...STORED, abstract: { html_body: '<input "'.repeat(50_000) } }
  expect(importAbstract(JSON.stringify(hostile))?.notes).toEqual([])
})
