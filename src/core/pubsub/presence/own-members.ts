/**
 * Tracks the presence members that subscribe on this node, and the nodes that follow them. The
 * protocol is described in presence-links.ts.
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

/** The state of a topic that has members or followers. */
interface Room {
  /**
   * The members, keyed by id. A client that reconnects before this node has closed its old
   * connection is one member with two subscriptions.
   */
  readonly members: Map<string, { readonly member: MemberRecord; subscriptions: number }>
  /** When each follower's lease expires, in monotonic milliseconds. */
  readonly followers: Map<string, number>
  version: number
}

/** The limit exists because a topic's member list is sent as one message. */
const MEMBERS_PER_TOPIC_MAX = 2_000
/** This limit ensures that all member lists together fit into the send buffer of a link. */
const CHARACTERS_MAX = 16 * 1024 * 1024
/** The size of a member in addition to its data. */
const MEMBER_CHARACTERS = 200
/**
 * Above this number of topics, followers of a topic without members are not recorded. They learn
 * about its first member the next time they ask.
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
  /** The member and the topics that each subscription joined, keyed by subscription id. */
  readonly #joined = new Map<string, { readonly id: string; readonly topics: readonly string[] }>()
  /**
   * One version counter is shared by all topics, so that a topic whose state is recreated never
   * repeats a version.
   */
  #version = 0
  #count = 0
  #characters = 0
  /** Cancels the lease expiry timer, which runs only while there are followers. */
  #cancelExpiry: Cancel | undefined

  /** @param run Distinguishes this process from other processes that have had the same node id. */
  constructor(env: Env, run: string, links: Pick<PresenceLinks, 'send'>, changed: MembersChanged) {
    this.#env = env
    this.#run = run
    this.#links = links
    this.#changed = changed
  }

  /** The number of members, counting each one once for every topic that it has joined. */
  get size(): number {
    return this.#count
  }

  membersOf(topic: string): MemberRecord[] {
    return Array.from(this.#rooms.get(topic)?.members.values() ?? [], ({ member }) => member)
  }

  /**
   * Returns an error message for the subscriber if a subscription cannot join. Returns undefined if
   * it can, or if it does not use presence.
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
    return `overloaded: the ${this.#count} members at this node use all the memory that is reserved for presence; pass less data for each member, or add a node`
  }

  added(subscription: Subscription): void {
    const { member: given, subscriptionId } = subscription
    // The exchange reports no removal when a subscription replaces one with the same id.
    this.removed(subscription)
    if (given === undefined) return
    const member = recordOf(given)
    const topics = topicsOf(subscription)
    this.#joined.set(subscriptionId, { id: member.id, topics })
    // Notify watchers only after all joins, because a delivery may close a slow connection and so
    // end this very subscription.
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

  /**
   * Starts or renews a follower's leases, and sends it the member lists that it is missing or that
   * have changed.
   */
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

  /** Adds a member to a topic. Returns false if it was already a member. */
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

  /**
   * Removes one subscription of a member. Returns false if the member remains through another
   * subscription.
   */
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
 * Builds the record of a member. The id is a hash of the subscription's secret key, so every node
 * derives the same id, and no watcher can take over the id of another member. The hash also covers
 * the identity and the data, so members with the same id are equal.
 */
function recordOf({
  data,
  identity,
  key,
  user,
}: NonNullable<Subscription['member']>): MemberRecord {
  // All nodes must compute the same hash, so its input is part of the protocol.
  const parts = user === undefined ? [key, identity, data] : [key, identity, data, user]
  const hash = blake2s(utf8ToBytes(JSON.stringify(parts)), { dkLen: ID_BYTES })
  return { id: bytesToHex(hash), identity, user, data }
}

function topicsOf({ patterns }: Subscription): string[] {
  return [...new Set(patterns.map(({ pattern }) => pattern))]
}

function charactersOf({ data }: MemberRecord): number {
  return data.length + MEMBER_CHARACTERS
}
