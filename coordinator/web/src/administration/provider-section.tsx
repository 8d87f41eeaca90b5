import { Stack, Text, Title } from '@mantine/core'
import type { AdministeredProvider } from '@muster/protocol/wire/coordinator/administration.ts'
import { useQuery } from '@tanstack/react-query'
import { HelpLink } from '../shell/help-link.tsx'
import { QueryView } from '../shell/query-view.tsx'
import { type Column, RowTable } from '../shell/row-table.tsx'
import { providersQuery } from './administration-queries.ts'

const COLUMNS: readonly Column<AdministeredProvider>[] = [
  { label: 'Name', isPlain: true, cell: ({ title }) => <b>{title}</b> },
  { label: 'Issuer', cell: ({ issuer }) => <span className="breakable">{issuer}</span> },
  { label: 'Users', cell: ({ people }) => people },
  { label: 'State', cell: (provider) => <State provider={provider} /> },
]

/** Lists the configured identity providers and their health. */
export function ProviderSection() {
  const providers = useQuery(providersQuery)
  return (
    <Stack component="section" aria-labelledby="providers">
      <Title order={2} id="providers">
        Identity providers
      </Title>
      <QueryView query={providers} what="identity providers">
        {(all) =>
          all.length === 0 ? (
            <Text c="dimmed">
              None configured. All users sign in with a password.{' '}
              <HelpLink document="guides/operating/sign-on" about="single sign-on" />
            </Text>
          ) : (
            <RowTable
              label="Identity providers"
              columns={COLUMNS}
              rows={all}
              keyOf={({ name }) => name}
              cardsBelow="md"
            />
          )
        }
      </QueryView>
    </Stack>
  )
}

function State({ provider: { problems } }: { readonly provider: AdministeredProvider }) {
  if (problems.length === 0) return <>healthy</>
  return (
    <Stack gap="xs">
      {problems.map(({ detail, fix }) => (
        <Text key={detail} size="sm" className="breakable">
          {detail}
          {fix !== undefined && (
            <Text span inherit c="dimmed">
              {' '}
              {fix}
            </Text>
          )}
        </Text>
      ))}
    </Stack>
  )
}
