/** Says which runs have led to an event, so that the doctor can find workflows that loop. */
import { currentOwner } from '../../core/base/index.ts'
import {
  ANCESTOR_EVENT_HEADER,
  CHAIN_NAMES_MAX,
  type EventChain,
  type EventOrigin,
  eventOriginIn,
} from '../wire/browser.ts'
import type { StepHost } from './open-step.ts'

/** @param events How many events the run adds to the chain. */
export function chainThrough(host: StepHost, events = 1): EventChain {
  const {
    length = 0,
    root = host.store.message.messageId,
    workflows = [],
  } = originOf(host)?.chain ?? {}
  return {
    root,
    length: length + events,
    workflows: [...workflows, host.deps.workflow].slice(-CHAIN_NAMES_MAX),
  }
}

/**
 * Returns the headers with which a child continues the chain, if an event has led to its parent.
 */
export function chainHeaders(host: StepHost): Record<string, string> | undefined {
  const origin = originOf(host)
  return (
    origin && {
      [ANCESTOR_EVENT_HEADER]: JSON.stringify({ ...origin, chain: chainThrough(host, 0) }),
    }
  )
}

/** Returns the chain for an event that the code of a step sends itself. */
export function currentChain(): EventChain | undefined {
  // The owner is an `OuterAttempt`, which a client that only sends does not load.
  const { host } = (currentOwner() ?? {}) as { readonly host?: StepHost }
  return host && chainThrough(host)
}

function originOf({ store: { message } }: StepHost): EventOrigin | undefined {
  return eventOriginIn(message.headers) ?? eventOriginIn(message.headers, ANCESTOR_EVENT_HEADER)
}
