/** Creates the provider and the hooks for one API. */
import { createContext, createElement, type ReactNode, useContext, useMemo } from 'react'
import {
  type Api,
  type Client,
  type Contract,
  InvalidOptionError,
  type Message,
} from '../../client.ts'
import type { WhereNamed } from '../../core/client/contract/api-types.ts'
import { lendPosition, POSITION } from '../../core/client/topics/backlog-position.ts'
import type { SubscriptionRequest } from '../../core/client/topics/subscription.ts'
import { workflowQueue } from '../../core/wire/browser.ts'
import type {
  Connection,
  Hooks,
  JobView,
  PresenceOptions,
  PresenceView,
  ProviderProps,
  SubscriptionOptions,
  SubscriptionView,
} from './hooks-api.ts'
import { ReceivedMessages } from './received-messages.ts'
import { createServerHooks, isNextServer } from './server-hooks.ts'
import { CONNECTING, type Provided, useClient } from './use-client.ts'
import { useIsHydrating } from './use-is-hydrating.ts'
import { useLatest } from './use-latest.ts'
import { useLive, type Views } from './use-live.ts'
import { useOutput } from './use-output.ts'

const MESSAGES_KEPT = 100
const MESSAGES: Views<SubscriptionView<Message>> = {
  initial: { messages: [], latest: undefined, isSubscribed: false, error: undefined },
  stopped: { isSubscribed: false },
}
const MEMBERS: Views<PresenceView<unknown>> = { initial: { members: [], error: undefined } }
const JOB: Views<JobView<unknown>> = { initial: { status: undefined, error: undefined } }

/** The hooks take their types from the contract, which also validates the events. */
export function createHooks<C extends Contract>(options: { readonly contract: C }): Hooks<C>
/** The hooks take their types from an {@link Api}: `createHooks<Shop>()`. */
export function createHooks<A extends Api = never>(
  ...none: WhereNamed<NoInfer<A>, []>
): Hooks<NoInfer<A>>
/** The hooks accept any name, and their payloads have the type `unknown`. */
export function createHooks(): Hooks<unknown>
export function createHooks({ contract }: { readonly contract?: Contract } = {}): unknown {
  if (isNextServer()) return createServerHooks()
  const context = createContext<Provided | undefined>(undefined)

  function MpregProvider({ children, ...options }: ProviderProps): ReactNode {
    return createElement(context.Provider, { value: useClient({ ...options, contract }) }, children)
  }

  function useProvided(): Provided {
    const provided = useContext(context)
    const isHydrating = useIsHydrating()
    if (provided !== undefined)
      return isHydrating ? { ...provided, connection: CONNECTING } : provided
    throw new InvalidOptionError(
      'this hook needs an <MpregProvider> above its component, from the same call of createHooks',
    )
  }

  return {
    MpregProvider,
    useConnection: (): Connection<Client> => useProvided().connection,
    useSubscription: (patterns: Patterns, options?: SubscriptionOptions<Message>) =>
      useSubscription(useProvided(), patterns, options),
    usePresence: (topic: string | null | undefined, options?: PresenceOptions<unknown>) =>
      usePresence(useProvided(), topic, options),
    useJob: (queue: string, id: string | null | undefined) => useJob(useProvided(), queue, id),
    useWorkflow: (name: string, id: string | null | undefined) =>
      useJob(useProvided(), workflowQueue(name), id),
    useOutput: (queue: string, id: string | null | undefined) =>
      useOutput(useProvided(), queue, id),
  }
}

type Patterns = string | readonly string[] | null | undefined

function useSubscription(
  provided: Provided,
  patterns: Patterns,
  options: SubscriptionOptions<Message> = {},
): SubscriptionView<Message> {
  const latest = useLatest(options)
  const list = [patterns ?? []].flat()
  const key = list.length === 0 ? undefined : JSON.stringify(list)
  // biome-ignore lint/correctness/useExhaustiveDependencies: It lasts as long as the hook's state.
  const received = useMemo(() => new ReceivedMessages(), [provided.target, key])
  return useLive(provided, key, MESSAGES, async ({ client, clock, own, signal, update }) => {
    function receive(message: Message): void {
      if (signal.aborted || !received.add(message, clock)) return
      const { keep = MESSAGES_KEPT, onMessage } = latest.current
      update(({ messages }) => ({
        latest: message,
        messages: keep > 0 ? [...messages, message].slice(-keep) : messages,
      }))
      onMessage?.(message)
    }
    const onLost = (error: Error): void => update(() => ({ error, isSubscribed: false }))
    const backlogSeconds = received.backlogSeconds(options.backlogSeconds, clock)
    const request: SubscriptionRequest = {
      backlogSeconds,
      onLost,
      onGap: options.onGap && ((gap) => latest.current.onGap?.(gap)),
      [POSITION]: lendPosition(received.position, () => !signal.aborted),
    }
    own(await client.subscribe(list, receive, request))
    update(({ error }) => ({ isSubscribed: error === undefined }))
  })
}

function usePresence(
  provided: Provided,
  topic: string | null | undefined,
  { join }: PresenceOptions<unknown> = {},
): PresenceView<unknown> {
  const name = topic ?? undefined
  const watched = useLive(provided, name, MEMBERS, async ({ client, own, update }) => {
    const onLost = (error: Error): void => update(() => ({ error }))
    own(
      await client.watchPresence(name as string, ({ members }) => update(() => ({ members })), {
        onLost,
      }),
    )
  })
  const joinKey =
    name === undefined || join === undefined ? undefined : JSON.stringify([name, join])
  const joined = useLive(provided, joinKey, MEMBERS, async ({ client, own, update }) => {
    const onLost = (error: Error): void => update(() => ({ error }))
    own(await client.subscribe(name as string, () => {}, { presence: join, onLost }))
  })
  return joined.error === undefined ? watched : { ...watched, error: joined.error }
}

function useJob(
  provided: Provided,
  queue: string,
  id: string | null | undefined,
): JobView<unknown> {
  const key = id === null || id === undefined ? undefined : JSON.stringify([queue, id])
  return useLive(provided, key, JOB, async ({ client, signal, update }) => {
    for await (const status of client.job(queue, id as string).watch({ signal }))
      update(() => ({ status }))
  })
}
