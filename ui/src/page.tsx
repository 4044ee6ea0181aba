/** Shows the page of the current URL. Only the overview is part of the first download. */
import { signal } from '@preact/signals'
import { Component, type ComponentChildren } from 'preact'
import { useEffect } from 'preact/hooks'
import { place } from './address.ts'
import { connection } from './data/live.ts'
import { Frame } from './frame.tsx'
import { Overview } from './pages/overview.tsx'
import { SignIn } from './pages/sign-in.tsx'
import { Search } from './search.tsx'

/**
 * The other pages are fetched after this time even if the user has not asked for one. An open
 * dashboard then keeps all its pages when its node stops or is upgraded.
 */
const PREFETCH_MS = 5_000

const otherPages = signal<typeof import('./other-pages.tsx') | 'loading' | 'failed'>('loading')

export function Page() {
  const { path } = place.value
  const isOverview = path.length === 0
  useEffect(() => {
    const timer = setTimeout(loadOtherPages, isOverview ? PREFETCH_MS : 0)
    return () => clearTimeout(timer)
  }, [isOverview])
  if (connection.value.state === 'locked') return <SignIn reason={connection.value.reason} />
  return (
    <>
      <Frame>
        <Guard key={path.join('/')}>{isOverview ? <Overview /> : <OtherPage path={path} />}</Guard>
      </Frame>
      <Search />
    </>
  )
}

async function loadOtherPages(): Promise<void> {
  otherPages.value = await import('./other-pages.tsx').catch(() => 'failed' as const)
}

function OtherPage({ path }: { readonly path: readonly string[] }) {
  const pages = otherPages.value
  if (pages === 'loading') return <p class="lead">Loading the page…</p>
  if (pages !== 'failed') return <>{pages.contentOf(path)}</>
  // A browser remembers a failed import, and an upgraded node has files with other names.
  return (
    <p role="alert">
      This page could not be loaded, because the node does not answer or has been upgraded.{' '}
      <Reload />
    </p>
  )
}

function Reload() {
  return (
    <button type="button" onClick={() => location.reload()}>
      Reload the dashboard
    </button>
  )
}

interface GuardState {
  readonly error?: Error
}

/**
 * An error boundary. If a page fails to render, this shows the error and keeps the surrounding
 * layout working.
 */
class Guard extends Component<{ readonly children: ComponentChildren }, GuardState> {
  override state: GuardState = {}

  static override getDerivedStateFromError(error: Error): GuardState {
    return { error }
  }

  override render() {
    const { error } = this.state
    if (error === undefined) return this.props.children
    return (
      <p role="alert">
        This page failed: {error.message}. The other pages work. <Reload />
      </p>
    )
  }
}
