import { Button, Stack } from '@mantine/core'
import { checkPrivateValues, openPrivateValues } from '@muster/contexts/market/open-values.ts'
import { type PrivateValue, privateValueWords } from '@muster/contexts/market/private-values.ts'
import type { Context } from '@muster/protocol/wire/contexts.ts'
import { useMutation, useQueryClient } from '@tanstack/react-query'
import { type ReactNode, useMemo, useState } from 'react'
import { api } from '../api/api.ts'
import { contextQuery } from '../api/queries.ts'
import { ProblemAlert } from '../shell/problem-alert.tsx'
import { PrivateValueAlert } from './private-value-alert.tsx'

interface PrivateValueCheckProps {
  readonly context: Context
  readonly etag: string
  readonly text: string
  /** Shown when everybody may see the text. */
  readonly children: ReactNode
}

/** Keeps a text with passwords, keys and private addresses from being published, until they are parameters or may be known. */
export function PrivateValueCheck({ context, etag, text, children }: PrivateValueCheckProps) {
  const found = useMemo(() => checkPrivateValues(text), [text])
  const [isAccepted, setAccepted] = useState(false)
  const open = useSaveOpened(context, etag)
  if (found.length === 0 || isAccepted) return children
  const canOpen = found.some(({ fill }) => fill !== undefined)
  return (
    <Stack>
      {open.error !== null && <ProblemAlert error={open.error} />}
      <PrivateValueAlert
        places={[...new Set(found.map(wordsFor))]}
        advice={
          canOpen
            ? 'You can replace each value with a parameter that users set when they apply the context. This saves a new version. Your own machines keep their current version.'
            : 'These values cannot be replaced with parameters. Edit the context to remove them.'
        }
        onAccept={() => setAccepted(true)}
      >
        {canOpen && (
          <Button loading={open.isPending} onClick={() => open.mutate(text)}>
            Replace with parameters
          </Button>
        )}
      </PrivateValueAlert>
    </Stack>
  )
}

function wordsFor(value: PrivateValue): string {
  return `${privateValueWords(value)}${value.fill === undefined ? ' (remove manually)' : ''}`
}

/** Saves a version that asks for its private values. Machines that follow the context are not sent it: they have the values. */
function useSaveOpened({ id, latest }: Context, etag: string) {
  const client = useQueryClient()
  return useMutation({
    mutationFn: (text: string) => {
      const note = `Version ${latest.version} with private values replaced by parameters`
      return api.contexts.publish(id, { format: 'plain', body: openPrivateValues(text).text, note }, etag)
    },
    onSuccess: (saved) => {
      client.setQueryData(contextQuery(id).queryKey, saved)
      return client.invalidateQueries({ queryKey: ['contexts'] })
    },
  })
}
