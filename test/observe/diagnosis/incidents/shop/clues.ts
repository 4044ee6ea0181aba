/** The clues that several incidents of the shop share. */
import { ALERTS, FABRIC_AT_FAULT, POSTGRES } from '../unseen/parts.ts'
import { HOSTS } from './surroundings.ts'

export const FULFILMENT = [/fulfil|load-order|'(charge|save)'/, HOSTS.payments, ...ALERTS] as const
export const WHOLE_SHOP = [/\/(orders|products|coupons)|pool/, POSTGRES, ...FULFILMENT] as const

/** No incident of this set is caused by a node, its machine or the fabric. */
export const NODE_AT_FAULT = [/starved|event loop|\bheap\b/i, FABRIC_AT_FAULT] as const

export const LARGER_POOL = /(enlarge|grow|raise|increase|larger|bigger) (\S+ ){0,4}pool/i
export const FIND_LEAK = /leak|is released|release (it|each|them)/i
export const MORE_WORKERS =
  /(add|more) (consumers|workers|capacity|replicas)|(raise|increase) (\S+ ){0,2}concurrency/i
export const ROLL_BACK = /roll(ing)? ?(\S+ ){0,3}back|\bundo\b|revert/i
export const CHECK_SERVICE =
  /(check|ask|contact|look at) (\S+ ){0,3}(service|server|host|endpoint)/i
