import { StrictMode, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { topicSegment } from '../../../src/client.ts'
import { createHooks } from '../../../src/react.ts'
import { contract, type Document } from '../contract.ts'

const { MpregProvider, useConnection, useSubscription, useWorkflow } = createHooks({ contract })

async function logIn(user: string): Promise<string> {
  return (await fetch(`/login/${encodeURIComponent(user)}`, { method: 'POST' })).json()
}

function App() {
  const user = new URLSearchParams(location.search).get('user')
  if (!user)
    return (
      <form>
        <input name="user" aria-label="Your name" placeholder="Your name" required />
        <button type="submit">Log in</button>
      </form>
    )
  return (
    <MpregProvider url="/mpreg" authToken={() => logIn(user)}>
      <Documents user={user} />
    </MpregProvider>
  )
}

function Documents({ user }: { user: string }) {
  const { client, state } = useConnection()
  const [documents, setDocuments] = useState<readonly Document[]>([])
  const { latest } = useSubscription(`user.${topicSegment(user)}.uploaded`)
  // The list is loaded again after a reconnect, and after an upload in any tab.
  useEffect(() => {
    if (state === 'connected') client?.call('documents.list').then(setDocuments, console.error)
  }, [client, state, latest])

  async function upload(file: File | undefined) {
    if (file !== undefined) await client?.call('documents.upload', file.name, await file.bytes())
  }
  return (
    <>
      <p>
        {user} is {state}
      </p>
      <input
        type="file"
        aria-label="Upload"
        disabled={state !== 'connected'}
        onChange={({ target }) => upload(target.files?.[0]).catch(alert)}
      />
      <ul>
        {documents.map(({ name, runId }) => (
          <li key={runId}>
            <b>{name}</b> <Status runId={runId} />
          </li>
        ))}
      </ul>
    </>
  )
}

function Status({ runId }: { runId: string }) {
  const { client } = useConnection()
  const { status } = useWorkflow('document', runId)
  const progress = status?.progress
  const decide = (isApproved: boolean) =>
    client?.call('documents.decide', runId, isApproved).catch(alert)

  const outcome = status?.result ?? status?.error
  if (outcome !== undefined) return outcome
  if (progress?.stage === 'reading')
    return (
      <>
        <progress value={progress.done} max={progress.pages} /> {progress.done} of {progress.pages}{' '}
        pages
      </>
    )
  if (progress?.stage === 'approval')
    return (
      <>
        <span>{progress.words} words</span>
        <button type="button" onClick={() => decide(true)}>
          Approve
        </button>
        <button type="button" onClick={() => decide(false)}>
          Reject
        </button>
      </>
    )
  return progress?.stage ?? status?.state
}

createRoot(document.querySelector('main') as HTMLElement).render(
  <StrictMode>
    <App />
  </StrictMode>,
)
