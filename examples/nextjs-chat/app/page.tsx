'use client'
import { useChat } from '@ai-sdk/react'
import { type OpenedChat, openChat } from 'mpreg/ai/client'
import { createLiteHooks } from 'mpreg/react'
import { Suspense, use, useMemo } from 'react'

const { MpregProvider, useConnection } = createLiteHooks()

function Chat({ opening }: { opening: Promise<OpenedChat> }) {
  const { cancel, ...chat } = use(opening)
  const { messages, sendMessage, status, error } = useChat({ ...chat, resume: true, throttle: 50 })
  const isBusy = status === 'submitted' || status === 'streaming'
  return (
    <form action={(form) => void sendMessage({ text: form.get('text') as string })}>
      {messages.map(({ id, parts }) => (
        <p key={id}>{parts.map((part) => (part.type === 'text' ? part.text : ''))}</p>
      ))}
      {error && <div role="alert">{error.message}</div>}
      <input name="text" aria-label="Message" placeholder="Where is order 7?" required />
      <button type="submit" disabled={isBusy}>
        Send
      </button>
      <button type="button" disabled={!isBusy} onClick={cancel}>
        Stop
      </button>
    </form>
  )
}

function ConnectedChat() {
  const { client, error } = useConnection()
  const opening = useMemo(() => client && openChat(client, 'first'), [client])
  return <Suspense>{opening ? <Chat opening={opening} /> : <p>{error?.message}</p>}</Suspense>
}

export default function Page() {
  return (
    <MpregProvider url="/mpreg" transport="http">
      <ConnectedChat />
    </MpregProvider>
  )
}
