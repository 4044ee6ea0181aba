import { StrictMode, useEffect, useState } from 'react'
import { createRoot } from 'react-dom/client'
import { topicSegment } from '../../../src/client/index.ts'
import { createHooks } from '../../../src/react.ts'
import { type Approval, contract, type Turn } from '../contract.ts'

const { MpregProvider, useConnection, useOutput, useSubscription, useWorkflow } = createHooks({
  contract,
})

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
    await client?.call('chat.ask', String(form.get('question'))).catch(alert)
  }
  return (
    <>
      <p>
        {user} is {state}
      </p>
      {turns.map(({ answer, isStopped, question, runId }) => (
        <article key={runId}>
          <h2>{question}</h2>
          {answer === undefined ? <LiveAnswer runId={runId} /> : <p>{answer}</p>}
          {isStopped && <footer>cancelled</footer>}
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
  const decide = ({ step }: Approval, isApproved: boolean) =>
    client?.call('chat.decide', runId, { step, isApproved }).catch(alert)
  return (
    <>
      {approval ? (
        <>
          Refund order {approval.order}?
          <button type="button" onClick={() => decide(approval, true)}>
            Approve
          </button>
          <button type="button" onClick={() => decide(approval, false)}>
            Reject
          </button>
        </>
      ) : (
        status && <span>{status.state === 'running' ? 'writing' : 'waiting'}</span>
      )}
      <button type="button" onClick={() => client?.call('chat.stop', runId).catch(alert)}>
        Stop
      </button>
    </>
  )
}

createRoot(document.querySelector('main') as HTMLElement).render(
  <StrictMode>
    <App />
  </StrictMode>,
)
