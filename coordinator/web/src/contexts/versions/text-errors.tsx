import { Alert } from '@mantine/core'
import { isError } from '@muster/contexts/userdata/diagnostics/diagnostic.ts'
import { useMemo } from 'react'
import { analyzeContext, summarizeProblems } from '../../editor/analyze-context.ts'

/** Warns that a saved text has errors and explains how machines handle them. Renders nothing if there are none. */
export function TextErrors({ text }: { readonly text: string }) {
  const { plan, diagnostics } = useMemo(() => analyzeContext(text), [text])
  if (!diagnostics.some(isError)) return null
  return (
    <Alert color="red" variant="light" title={summarizeProblems(diagnostics)}>
      {plan === undefined
        ? 'Machines will reject this version. Open the editor to see the errors.'
        : 'Machines skip the parts with errors and apply the rest. Open the editor to see the errors.'}
    </Alert>
  )
}
