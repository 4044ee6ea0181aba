/**
 * The members that subscribe at this node, and the nodes that follow them. presence-links.ts
 * describes the protocol.
 */
import { blake2s } from '@noble/hashes/blake2.js'
import { bytesToHex, utf8ToBytes } from '@noble/hashes/utils.js'
import { type Cancel, copiedText, type Env, presenceTopicProblem } from '../../base/index.ts'
import type { MemberRecord, PresencePayload, Subscription } from '../../wire/index.ts'
import type { SubscriptionObserver } from '../exchange.ts'
import { ASK_INTERVAL_MS, LOST_ASKS_MAX, type PresenceLinks } from './presence-links.ts'

export type MembersChanged = (
  topic: string,
  joined: readonly MemberRecord[],
  left: readonly string[],
) => void

/** A topic with members or followers. */
interface Room {
  /**
   * By id. A client that reconnects before its old connection has ended here has two subscriptions
   * as one member.
   */
  readonly members: Map<string, { readonly member: MemberRecord; subscriptions: number }>
  /** The end of each follower's lease, monotonic ms. */
  readonly followers: Map<string, number>
  version: number
}

/** A list travels as one message. */
const MEMBERS_PER_TOPIC_MAX = 2_000
/** All lists together fit into the send buffer of a link. */
const CHARACTERS_MAX = 16 * 1024 * 1024
/** What a member takes besides its data. */
const MEMBER_CHARACTERS = 200
/**
 * Beyond it, a topic without members gets no followers. They learn of its first member when they
 * ask again.
 */
const ROOMS_MAX = 100_000
const LEASE_MS = (LOST_ASKS_MAX + 1) * ASK_INTERVAL_MS
const ID_BYTES = 12

export class OwnMembers implements SubscriptionObserver {
  readonly #env: Env
  readonly #links: Pick<PresenceLinks, 'send'>
  readonly #changed: MembersChanged
  readonly #run: string
  readonly #rooms = new Map<string, Room>()
  /** By subscription id. */
  readonly #joined = new Map<string, { readonly id: string; readonly topics: readonly string[] }>()
  /** One sequence for all rooms, so that a room which is made again repeats no version. */
  #version = 0
  #count = 0
  #characters = 0
  /** Runs while there are followers. */
  #cancelExpiry: Cancel | undefined

  /** @param run names this process among all that have had the node's id */
  constructor(env: Env, run: string, links: Pick<PresenceLinks, 'send'>, changed: MembersChanged) {
    this.#env = env
    this.#run = run
    this.#links = links
    this.#changed = changed
  }

  /** Members, counted once for each of their topics. */
  get size(): number {
    return this.#count
  }

  membersOf(topic: string): MemberRecord[] {
    return Array.from(this.#rooms.get(topic)?.members.values() ?? [], ({ member }) => member)
  }

  /**
   * Why a subscription can not join, as a sentence for its owner; undefined: it can, or it has no
   * presence.
   */
  problem(subscription: Subscription): string | undefined {
    if (subscription.member === undefined) return undefined
    const member = recordOf(subscription.member)
    let characters = this.#characters
    for (const topic of topicsOf(subscription)) {
      const problem = presenceTopicProblem(topic)
      if (problem !== undefined) return problem
      const members = this.#rooms.get(topic)?.members
      if (members?.has(member.id) === true) continue
      if ((members?.size ?? 0) >= MEMBERS_PER_TOPIC_MAX)
        return `overloaded: ${topic} has ${MEMBERS_PER_TOPIC_MAX} members at this node; subscribe without presence, or at another node`
      characters += charactersOf(member)
    }
    if (characters <= CHARACTERS_MAX) return undefined
    return `overloaded: the ${this.#count} members at this node take all the memory that presence has; use less data for each, or a further node`
  }

  added(subscription: Subscription): void {
    const { member: given, subscriptionId } = subscription
    // The exchange reports no removal when a subscription replaces one with its id.
    this.removed(subscription)
    if (given === undefined) return
    const member = recordOf(given)
    const topics = topicsOf(subscription)
    this.#joined.set(subscriptionId, { id: member.id, topics })
    // Watchers come last: a delivery may end a slow connection, and with it this very subscription.
    for (const topic of topics.filter((one) => this.#join(one, member)))
      if (this.#rooms.get(topic)?.members.has(member.id)) this.#changed(topic, [member], [])
  }

  removed({ subscriptionId }: Subscription): void {
    const joined = this.#joined.get(subscriptionId)
    if (joined === undefined) return
    this.#joined.delete(subscriptionId)
    for (const topic of joined.topics)
      if (this.#leave(topic, joined.id)) this.#changed(topic, [], [joined.id])
  }

  /** Begins or renews the leases of a follower, and sends it the lists that it lacks. */
  answer(follower: string, { topics }: PresencePayload<'ask'>): void {
    const { clock, timers } = this.#env
    for (const { run, topic, version } of topics) {
      const isKept = this.#rooms.has(topic) || this.#rooms.size < ROOMS_MAX
      const room = isKept ? this.#roomOf(topic) : this.#createRoom()
      room.followers.set(follower, clock.monotonic() + LEASE_MS)
      if (run === this.#run && version === room.version) continue
      const state = { topic, run: this.#run, version: room.version }
      this.#links.send(follower, { kind: 'list', ...state, members: this.membersOf(topic) })
    }
    this.#links.send(follower, { kind: 'answered' })
    this.#cancelExpiry ??= timers.every(LEASE_MS, () => this.#expireLeases())
  }

  stop(): void {
    this.#cancelExpiry?.()
    this.#cancelExpiry = undefined
  }

  /** False: it was a member already. */
  #join(topic: string, member: MemberRecord): boolean {
    const room = this.#roomOf(topic)
    const present = room.members.get(member.id)
    if (present !== undefined) {
      present.subscriptions++
      return false
    }
    room.members.set(member.id, { member, subscriptions: 1 })
    this.#count++
    this.#characters += charactersOf(member)
    this.#sendChange(topic, room, [member], [])
    return true
  }

  /** False: it stays a member by another subscription. */
  #leave(topic: string, id: string): boolean {
    const room = this.#rooms.get(topic)
    const present = room?.members.get(id)
    if (room === undefined || present === undefined || --present.subscriptions > 0) return false
    room.members.delete(id)
    this.#count--
    this.#characters -= charactersOf(present.member)
    this.#sendChange(topic, room, [], [id])
    this.#deleteIfUnused(topic, room)
    return true
  }

  #sendChange(topic: string, room: Room, joined: MemberRecord[], left: string[]): void {
    const since = room.version
    room.version = ++this.#version
    const state = { topic, run: this.#run, version: room.version }
    for (const follower of room.followers.keys())
      this.#links.send(follower, { kind: 'change', ...state, since, joined, left })
  }

  #expireLeases(): void {
    const nowMs = this.#env.clock.monotonic()
    let isFollowed = false
    for (const [topic, room] of this.#rooms) {
      for (const [follower, endMs] of room.followers)
        if (endMs <= nowMs) room.followers.delete(follower)
      isFollowed ||= room.followers.size > 0
      this.#deleteIfUnused(topic, room)
    }
    if (!isFollowed) this.stop()
  }

  #roomOf(topic: string): Room {
    const present = this.#rooms.get(topic)
    if (present !== undefined) return present
    const room = this.#createRoom()
    this.#rooms.set(copiedText(topic), room)
    return room
  }

  #createRoom(): Room {
    return { members: new Map(), followers: new Map(), version: ++this.#version }
  }

  #deleteIfUnused(topic: string, { followers, members }: Room): void {
    if (members.size === 0 && followers.size === 0) this.#rooms.delete(topic)
  }
}

/**
 * The id is a hash of the subscription's secret key, so every node derives the same one, and no
 * watcher can take over the id of another member. It covers name and data too: members with one id
 * are equal.
 */
function recordOf({ data, identity, key }: NonNullable<Subscription['member']>): MemberRecord {
  const hash = blake2s(utf8ToBytes(JSON.stringify([key, identity, data])), { dkLen: ID_BYTES })
  return { id: bytesToHex(hash), identity, data }
}

function topicsOf({ patterns }: Subscription): string[] {
  return [...new Set(patterns.map(({ pattern }) => pattern))]
}

function charactersOf({ data }: MemberRecord): number {
  return data.length + MEMBER_CHARACTERS
}
