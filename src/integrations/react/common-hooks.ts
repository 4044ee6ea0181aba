/** The provider and the hooks that work on the full client and on the lite one. */
import { createContext, createElement, type ReactNode, useContext, useMemo } from 'react'
import type { Contract, JobStatus, Message } from '../../client.ts'
import { lendPosition, POSITION } from '../../core/client/topics/backlog-position.ts'
import type { SubscriptionRequest } from '../../core/client/topics/subscription.ts'
import { InvalidOptionError, workflowQueue } from '../../core/wire/browser.ts'
import { isOpenJob } from '../../jobs/wire/browser.ts'
import type {
  Connection,
  JobView,
  LiteHooks,
  ProviderProps,
  SubscriptionOptions,
  SubscriptionView,
} from './hooks-api.ts'
import { ReceivedMessages } from './received-messages.ts'
import { CONNECTING, type HookClient, type Open, type Provided, useClient } from './use-client.ts'
import { useIsHydrating } from './use-is-hydrating.ts'
import { useLatest } from './use-latest.ts'
import { useLive, type Views } from './use-live.ts'
import { type FollowedJob, useOutput } from './use-output.ts'

const MESSAGES_KEPT = 100
const MESSAGES: Views<SubscriptionView<Message>> = {
  initial: { messages: [], latest: undefined, isSubscribed: false, error: undefined },
  stopped: { isSubscribed: false },
}
const JOB: Views<JobView<unknown>> = { initial: { status: undefined, error: undefined } }

interface CommonHooks<C> extends Record<keyof LiteHooks<unknown>, unknown> {
  /** Further hooks get the provider's client from this one. */
  useProvided(): Provided<C>
}

export function createCommonHooks<C extends HookClient>(
  open: Open<C>,
  contract: Contract | undefined,
): CommonHooks<C> {
  const context = createContext<Provided<C> | undefined>(undefined)

  function MpregProvider({ children, ...options }: ProviderProps): ReactNode {
    return createElement(
      context.Provider,
      { value: useClient(open, { ...options, contract }) },
      children,
    )
  }

  function useProvided(): Provided<C> {
    const provided = useContext(context)
    const isHydrating = useIsHydrating()
    if (provided !== undefined)
      return isHydrating ? { ...provided, connection: CONNECTING } : provided
    throw new InvalidOptionError(
      'this hook needs an <MpregProvider> above its component, from the same call of createHooks or createLiteHooks',
    )
  }

  return {
    useProvided,
    MpregProvider,
    useConnection: (): Connection<C> => useProvided().connection,
    useSubscription: (patterns: Patterns, options?: SubscriptionOptions<Message>) =>
      useSubscription(useProvided(), patterns, options),
    useJob: (...job: FollowedJob) => useJob(useProvided(), job),
    useWorkflow: (...[name, ...run]: FollowedJob) =>
      useJob(useProvided(), [workflowQueue(name), ...run]),
    useOutput: (...job: FollowedJob) => useOutput(useProvided(), job),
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

function useJob(provided: Provided, [queue, id, owner]: FollowedJob): JobView<unknown> {
  const key = id === null || id === undefined ? undefined : JSON.stringify([queue, id, owner?.user])
  return useLive(provided, key, JOB, async ({ client, signal, update }) => {
    for await (const status of client
      .job(queue, id as string, owner)
      .watch({ pastEnd: true, signal }))
      update(({ status: shown }) => ({
        status: isPruned(shown, status) ? shown : status,
        error: undefined,
      }))
  })
}

/** An outcome stays on the page when its queue no longer keeps it. */
function isPruned(shown: JobStatus | undefined, { state }: JobStatus): boolean {
  return state === 'unknown' && shown !== undefined && !isOpenJob(shown.state)
}
