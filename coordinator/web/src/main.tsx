import '@mantine/core/styles.css'
import './theme/global.css'
import { MantineProvider } from '@mantine/core'
import { QueryClientProvider } from '@tanstack/react-query'
import { RouterProvider } from '@tanstack/react-router'
import { StrictMode } from 'react'
import { createRoot } from 'react-dom/client'
import { takeReplyFromUrl } from './accounts/provider-redirect.ts'
import { sessionQuery } from './api/queries.ts'
import { createQueryClient } from './api/query-client.ts'
import { takeInvitationFromUrl } from './groups/linked-invitation.ts'
import { takeValuesFromUrl } from './market/linked-url.ts'
import { hasClientKey, takeClientFromUrl } from './orders/linked-client.ts'
import { takePinFromUrl } from './pairing/linked-pin.ts'
import { createAppRouter } from './router.tsx'
import { cssVariables, theme } from './theme/theme.ts'

takePinFromUrl()
takeClientFromUrl()
takeInvitationFromUrl()
takeReplyFromUrl()
takeValuesFromUrl()
const client = createQueryClient()
const router = createAppRouter(client)
const element = document.getElementById('root')
if (element === null) throw new Error('index.html has no #root')

createRoot(element).render(
  <StrictMode>
    <MantineProvider theme={theme} cssVariablesResolver={cssVariables} defaultColorScheme="auto">
      <QueryClientProvider client={client}>
        <RouterProvider router={router} />
      </QueryClientProvider>
    </MantineProvider>
  </StrictMode>,
)

/** Uses the URL's client key at once, because another tab would not have it. */
async function linkBrowser(): Promise<void> {
  if (!hasClientKey() || !(await client.ensureQueryData(sessionQuery))) return
  const { ensureOwner } = await import('./orders/owner-query.ts')
  await ensureOwner(client)
}

// The first page that needs this browser's keys reports a failure.
linkBrowser().catch(() => undefined)
