/** Says which runs have led to an event, so that the doctor can find workflows that loop. */
import { currentOwner } from '../../core/base/index.ts'
import { CHAIN_NAMES_MAX, type EventChain, eventOriginIn } from '../wire/browser.ts'
import type { StepHost } from './open-step.ts'

export function chainThrough({ deps, store: { message } }: StepHost): EventChain {
  const {
    length = 0,
    root = message.messageId,
    workflows = [],
  } = eventOriginIn(message.headers)?.chain ?? {}
  return {
    root,
    length: length + 1,
    workflows: [...workflows, deps.workflow].slice(-CHAIN_NAMES_MAX),
  }
}

/** Returns the chain for an event that the code of a step sends itself. */
export function currentChain(): EventChain | undefined {
  // The owner is an `OuterAttempt`, which a client that only sends does not load.
  const { host } = (currentOwner() ?? {}) as { readonly host?: StepHost }
  return host && chainThrough(host)
}
