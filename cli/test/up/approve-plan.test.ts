import { describe, expect, test } from 'vitest'
import type { CliDeps } from '../../src/deps.ts'
import { approveGateways } from '../../src/up/approve-plan.ts'

type Proposal = Parameters<typeof approveGateways>[1]
type Flags = Partial<Parameters<typeof approveGateways>[2]>

/**
 * @param response - the user's answer to every prompt; undefined if there is no terminal
 * @returns whether her credential may be copied, or the code of the refusal
 */
async function approve(survey: object, flags: Flags, response?: boolean, mayCopyCredential = false) {
  const deps = {
    terminal: { isInteractive: response !== undefined, confirm: async () => response },
  } as unknown as CliDeps
  const target = { cloud: 'site', choices: { mayCopyCredential }, inventory: { gateway: 'gw0123456789' } }
  const proposal = { clouds: [{ target, survey }] } as unknown as Proposal
  return await approveGateways(deps, proposal, flags as Parameters<typeof approveGateways>[2]).then(
    ({ clouds }) => clouds[0]?.target.choices.mayCopyCredential,
    (error: { code: string }) => error.code,
  )
}

describe.each([
  ['replacing a gateway that refuses this computer', { gateway: { action: 'locked-out' } }, false],
  ["copying the user's credential", { gateway: { action: 'create' }, credential: { isCopy: true } }, true],
])('%s', (_, survey, isCopied) => {
  test('needs an answer of its own, which --yes is not', async () => {
    expect([await approve(survey, {}), await approve(survey, { yes: true }, true)]).toEqual([
      'not-allowed',
      'not-allowed',
    ])
    expect([await approve(survey, {}, false), await approve(survey, {}, true)]).toEqual(['declined', isCopied])
  })

  test('needs no prompt after its flag', async () => {
    expect(await approve(survey, { replaceGateway: true }, undefined, isCopied)).toBe(isCopied)
  })
})

test.each([
  { gateway: { action: 'create' }, credential: { isCopy: false } },
  { gateway: { action: 'keep' }, credential: { isCopy: true } },
])('no credential is copied for %j, unless she has agreed earlier', async (survey) => {
  expect([await approve(survey, {}), await approve(survey, {}, undefined, true)]).toEqual([false, true])
})
