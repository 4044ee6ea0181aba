import { StrictMode, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { topicSegment } from '../../../src/client.ts'
import { createHooks } from '../../../src/react.ts'
import { type Approval, contract, type Turn } from '../contract.ts'

const { MpregProvider, useConnection, useOutput, useSubscription, useWorkflow } = createHooks({
  contract,
})

const DOUBLE_CLICK_MS = 1_000

function showFailure(error: unknown): void {
  console.error(error)
  alert('That did not work. Please try again.')
}

async function logIn(user: string): Promise<string> {
  return (await fetch(`/login/${encodeURIComponent(user)}`, { method: 'POST' })).json()
}

function App() {
  const user = new URLSearchParams(location.search).get('user')
  if (!user)
    return (
      <form>
        <input name="user" type="email" aria-label="Your address" placeholder="ada@acme" required />
        <button type="submit">Log in</button>
      </form>
    )
  return (
    <MpregProvider url="/mpreg" authToken={() => logIn(user)}>
      <Chat user={user} />
    </MpregProvider>
  )
}

function Chat({ user }: { user: string }) {
  const { client, state } = useConnection()
  const [turns, setTurns] = useState<readonly Turn[]>([])
  const { latest } = useSubscription(`user.${topicSegment(user)}.asked`)
  // The turns are loaded again after a reconnect, and after a question in any tab.
  useEffect(() => {
    if (state === 'connected') client?.call('chat.turns').then(setTurns, console.error)
  }, [client, state, latest])

  async function ask(form: FormData) {
    await client?.call('chat.ask', String(form.get('question'))).catch(showFailure)
  }
  return (
    <>
      <p>
        {user} is {state}
      </p>
      {turns.map(({ answer, hasFailed, isStopped, question, runId }) => (
        <article key={runId}>
          <h2>{question}</h2>
          {answer === undefined ? <LiveAnswer runId={runId} /> : <p>{answer}</p>}
          {isStopped && <footer>cancelled</footer>}
          {hasFailed && <footer>failed</footer>}
        </article>
      ))}
      <form action={ask}>
        <input name="question" aria-label="Question" placeholder="track 7 and refund 8" required />
        <button type="submit" disabled={state !== 'connected'}>
          Send
        </button>
      </form>
    </>
  )
}

function LiveAnswer({ runId }: { runId: string }) {
  const { chunks, error, state } = useOutput('workflow.answer', runId)
  const end = error === undefined ? state : 'not available'
  return (
    <>
      <p>{chunks.join('')}</p>
      <footer>{end === undefined ? <Controls runId={runId} /> : end !== 'completed' && end}</footer>
    </>
  )
}

function Controls({ runId }: { runId: string }) {
  const { client } = useConnection()
  const { status } = useWorkflow('answer', runId)
  const approval = status?.progress as Approval | null | undefined
  return (
    <>
      {approval ? (
        <Decision key={approval.step} runId={runId} {...approval} />
      ) : (
        status && <span>{status.state === 'running' ? 'writing' : 'waiting'}</span>
      )}
      <button type="button" onClick={() => client?.call('chat.stop', runId).catch(showFailure)}>
        Stop
      </button>
    </>
  )
}

/** The buttons begin disabled, so that a double click does not decide on the next refund too. */
function Decision({ order, runId, step }: Approval & { runId: string }) {
  const { client } = useConnection()
  const [isNew, setIsNew] = useState(true)
  useEffect(() => {
    const timer = setTimeout(() => setIsNew(false), DOUBLE_CLICK_MS)
    return () => clearTimeout(timer)
  }, [])
  const decide = (isApproved: boolean) =>
    client?.call('chat.decide', runId, { step, isApproved }).catch(showFailure)
  return (
    <>
      Refund order {order}?
      <button type="button" disabled={isNew} onClick={() => decide(true)}>
        Approve
      </button>
      <button type="button" disabled={isNew} onClick={() => decide(false)}>
        Reject
      </button>
    </>
  )
}

createRoot(document.querySelector('main') as HTMLElement).render(
  <StrictMode>
    <App />
  </StrictMode>,
)
