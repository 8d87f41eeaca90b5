import type { QueryClient } from '@tanstack/react-query'
import { createRootRouteWithContext, createRoute, createRouter, Outlet, redirect } from '@tanstack/react-router'
import { metaQuery, sessionQuery } from './api/queries.ts'
import { decodeClusterSearch } from './clusters/cluster-search.ts'
import { decodeContextSearch, decodeVersion } from './contexts/context-search.ts'
import { decodeMarketSearch } from './market/market-search.ts'
import { RecoveryNotice } from './settings/recovery-notice.tsx'
import { useMutationCloseWarning } from './shell/close-warning.ts'
import { AppFrame } from './shell/frame/app-frame.tsx'
import { CrashPage } from './shell/frame/crash-page.tsx'
import { lazyPage } from './shell/frame/lazy-page.tsx'
import { NotFoundPage } from './shell/frame/not-found-page.tsx'
import { Loading } from './shell/loading.tsx'

interface RouterContext {
  readonly client: QueryClient
}

type Search = Readonly<Record<string, unknown>>

/** Each page is loaded as a separate chunk. */
const pages = {
  signIn: lazyPage(async () => (await import('./pages/accounts/sign-in-page.tsx')).SignInPage),
  signInFromCli: lazyPage(async () => (await import('./pages/accounts/sign-in-from-cli-page.tsx')).SignInFromCliPage),
  signInByCode: lazyPage(async () => (await import('./pages/accounts/sign-in-by-code-page.tsx')).SignInByCodePage),
  providerReply: lazyPage(async () => (await import('./pages/accounts/provider-reply-page.tsx')).ProviderReplyPage),
  signUp: lazyPage(async () => (await import('./pages/accounts/sign-up-page.tsx')).SignUpPage),
  dashboard: lazyPage(async () => (await import('./pages/dashboard-page.tsx')).DashboardPage),
  contexts: lazyPage(async () => (await import('./pages/contexts/contexts-page.tsx')).ContextsPage),
  newContext: lazyPage(async () => (await import('./pages/contexts/new-context-page.tsx')).NewContextPage),
  context: lazyPage(async () => (await import('./pages/contexts/context-page.tsx')).ContextPage),
  editContext: lazyPage(async () => (await import('./pages/contexts/edit-context-page.tsx')).EditContextPage),
  pair: lazyPage(async () => (await import('./pages/machines/pair-page.tsx')).PairPage),
  machines: lazyPage(async () => (await import('./pages/machines/machines-page.tsx')).MachinesPage),
  machine: lazyPage(async () => (await import('./pages/machines/machine-page.tsx')).MachinePage),
  applying: lazyPage(async () => (await import('./pages/machines/apply-page.tsx')).ApplyPage),
  clusters: lazyPage(async () => (await import('./pages/clusters/clusters-page.tsx')).ClustersPage),
  newCluster: lazyPage(async () => (await import('./pages/clusters/new-cluster-page.tsx')).NewClusterPage),
  cluster: lazyPage(async () => (await import('./pages/clusters/cluster-page.tsx')).ClusterPage),
  clouds: lazyPage(async () => (await import('./pages/clouds/clouds-page.tsx')).CloudsPage),
  cloud: lazyPage(async () => (await import('./pages/clouds/cloud-page.tsx')).CloudPage),
  market: lazyPage(async () => (await import('./pages/market/market-page.tsx')).MarketPage),
  namedEntry: lazyPage(async () => (await import('./pages/market/named-entry-page.tsx')).NamedEntryPage),
  entry: lazyPage(async () => (await import('./pages/market/entry-page.tsx')).EntryPage),
  groups: lazyPage(async () => (await import('./pages/groups/groups-page.tsx')).GroupsPage),
  group: lazyPage(async () => (await import('./pages/groups/group-page.tsx')).GroupPage),
  joinGroup: lazyPage(async () => (await import('./pages/groups/join-group-page.tsx')).JoinGroupPage),
  administration: lazyPage(async () => (await import('./pages/accounts/administration-page.tsx')).AdministrationPage),
  device: lazyPage(async () => (await import('./pages/accounts/device-page.tsx')).DevicePage),
  setup: lazyPage(async () => (await import('./pages/accounts/setup-page.tsx')).SetupPage),
  install: lazyPage(async () => (await import('./pages/install-page.tsx')).InstallPage),
  settings: lazyPage(async () => (await import('./pages/accounts/settings-page.tsx')).SettingsPage),
}

function Root() {
  useMutationCloseWarning()
  return <Outlet />
}

const root = createRootRouteWithContext<RouterContext>()({
  component: Root,
  notFoundComponent: NotFoundPage,
  errorComponent: CrashPage,
})

/** Parses the page to open after sign-in. */
function decodeNext(search: Search): { readonly next?: string } {
  return typeof search['next'] === 'string' ? { next: search['next'] } : {}
}

const signIn = createRoute({
  getParentRoute: () => root,
  path: '/signin',
  validateSearch: decodeNext,
  component: pages.signIn,
})

const signInByCode = createRoute({
  getParentRoute: () => root,
  path: '/signin/code',
  validateSearch: decodeNext,
  component: pages.signInByCode,
})

const signInFromCli = createRoute({
  getParentRoute: () => root,
  path: '/signin/cli',
  component: pages.signInFromCli,
})

const providerReply = createRoute({
  getParentRoute: () => root,
  path: '/signin/with/$provider',
  component: pages.providerReply,
})

const signUp = createRoute({
  getParentRoute: () => root,
  path: '/signup',
  validateSearch: decodeNext,
  component: pages.signUp,
})

/**
 * Parent of all routes that require a session. Without one, it redirects to the sign-in page and back, except in a
 * public market.
 */
const signedIn = createRoute({
  getParentRoute: () => root,
  id: 'signed-in',
  component: () => <AppFrame notice={<RecoveryNotice />} />,
  beforeLoad: async ({ context, location }) => {
    const session = await context.client.ensureQueryData(sessionQuery)
    if (session !== null) return { isVisitor: false }
    const isMarket = /^\/market(\/|$)/.test(location.pathname)
    if (isMarket && (await context.client.ensureQueryData(metaQuery)).isMarketPublic) return { isVisitor: true }
    throw redirect({ to: '/signin', search: location.pathname === '/' ? {} : { next: location.href } })
  },
})

const dashboard = createRoute({
  getParentRoute: () => signedIn,
  path: '/',
  component: pages.dashboard,
})

const contexts = createRoute({
  getParentRoute: () => signedIn,
  path: '/contexts',
  component: pages.contexts,
})

const newContext = createRoute({
  getParentRoute: () => signedIn,
  path: '/contexts/new',
  component: pages.newContext,
})

const context = createRoute({
  getParentRoute: () => signedIn,
  path: '/contexts/$id',
  validateSearch: decodeContextSearch,
  component: pages.context,
})

const editContext = createRoute({
  getParentRoute: () => signedIn,
  path: '/contexts/$id/edit',
  validateSearch: (search: Search): { readonly from?: number } => {
    const from = decodeVersion(search['from'])
    return from === undefined ? {} : { from }
  },
  component: pages.editContext,
})

const pair = createRoute({
  getParentRoute: () => signedIn,
  path: '/pair',
  validateSearch: (search: Search): { readonly context?: string } =>
    typeof search['context'] === 'string' ? { context: search['context'] } : {},
  component: pages.pair,
})

const machines = createRoute({
  getParentRoute: () => signedIn,
  path: '/machines',
  component: pages.machines,
})

const machine = createRoute({
  getParentRoute: () => signedIn,
  path: '/machines/$id',
  component: pages.machine,
})

const applying = createRoute({
  getParentRoute: () => signedIn,
  path: '/machines/$id/apply',
  validateSearch: (
    search: Search,
  ): { readonly context?: string; readonly version?: number; readonly cluster?: string; readonly repair?: true } => {
    const version = decodeVersion(search['version'])
    return {
      ...(typeof search['context'] === 'string' ? { context: search['context'] } : {}),
      ...(version === undefined ? {} : { version }),
      ...(typeof search['cluster'] === 'string' ? { cluster: search['cluster'] } : {}),
      ...(search['repair'] === true ? { repair: true } : {}),
    }
  },
  component: pages.applying,
})

const clusters = createRoute({
  getParentRoute: () => signedIn,
  path: '/clusters',
  component: pages.clusters,
})

const newCluster = createRoute({
  getParentRoute: () => signedIn,
  path: '/clusters/new',
  validateSearch: ({ from }: Search): { readonly from?: string } => (typeof from === 'string' ? { from } : {}),
  component: pages.newCluster,
})

const cluster = createRoute({
  getParentRoute: () => signedIn,
  path: '/clusters/$id',
  validateSearch: decodeClusterSearch,
  component: pages.cluster,
})

const clouds = createRoute({
  getParentRoute: () => signedIn,
  path: '/clouds',
  component: pages.clouds,
})

const cloud = createRoute({
  getParentRoute: () => signedIn,
  path: '/clouds/$id',
  component: pages.cloud,
})

const market = createRoute({
  getParentRoute: () => signedIn,
  path: '/market',
  validateSearch: decodeMarketSearch,
  component: pages.market,
})

const entry = createRoute({
  getParentRoute: () => signedIn,
  path: '/market/$id',
  component: pages.entry,
})

const namedEntry = createRoute({
  getParentRoute: () => signedIn,
  path: '/market/$owner/$name',
  component: pages.namedEntry,
})

const groups = createRoute({
  getParentRoute: () => signedIn,
  path: '/groups',
  component: pages.groups,
})

const joinGroup = createRoute({
  getParentRoute: () => signedIn,
  path: '/groups/join',
  component: pages.joinGroup,
})

const group = createRoute({
  getParentRoute: () => signedIn,
  path: '/groups/$id',
  component: pages.group,
})

const administration = createRoute({
  getParentRoute: () => signedIn,
  path: '/administration',
  component: pages.administration,
})

const device = createRoute({
  getParentRoute: () => signedIn,
  path: '/device',
  validateSearch: (search: Search): { readonly code?: string } =>
    typeof search['code'] === 'string' ? { code: search['code'] } : {},
  component: pages.device,
})

const setup = createRoute({
  getParentRoute: () => root,
  path: '/setup',
  component: pages.setup,
})

const install = createRoute({
  getParentRoute: () => signedIn,
  path: '/install',
  component: pages.install,
})

const settings = createRoute({
  getParentRoute: () => signedIn,
  path: '/settings',
  component: pages.settings,
})

const routeTree = root.addChildren([
  signIn,
  signInByCode,
  signInFromCli,
  providerReply,
  signUp,
  setup,
  signedIn.addChildren([
    dashboard,
    contexts,
    newContext,
    context,
    editContext,
    pair,
    machines,
    machine,
    applying,
    clusters,
    newCluster,
    cluster,
    clouds,
    cloud,
    market,
    entry,
    namedEntry,
    groups,
    joinGroup,
    group,
    administration,
    device,
    install,
    settings,
  ]),
])

/** Creates the router. */
export function createAppRouter(client: QueryClient) {
  return createRouter({
    routeTree,
    context: { client },
    defaultPreload: 'intent',
    scrollRestoration: true,
    defaultPendingComponent: Loading,
    defaultErrorComponent: CrashPage,
    defaultNotFoundComponent: NotFoundPage,
  })
}

declare module '@tanstack/react-router' {
  interface Register {
    router: ReturnType<typeof createAppRouter>
  }
}
