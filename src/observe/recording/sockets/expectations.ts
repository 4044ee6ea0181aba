/**
 * Learns which writes are answered. A socket does not say whether its writer waits: one caller may
 * send requests to a broker, while another only publishes to it.
 */

export type Expectation = 'answer' | 'silence' | 'unknown'

const SCORE_AFTER = {
  /** An answer outweighs a silence, because many conversations end with a write. */
  answer: (score: number) => score + 2,
  silence: (score: number) => score - 1,
  /** Bytes came, but the work was not waiting for them. Earlier answers may have been the same. */
  delivery: (score: number) => Math.min(score, score / 2) - 2,
}
const SCORE_MAX = 100
const SCORE_MIN = -10
/** At either limit, the entry that was added first is forgotten, and has to be learned again. */
const PEERS_MAX = 1_000
const TOPICS_MAX = 200
/** Later turns share one score. */
const TURNS_MAX = 8

export interface Occasion {
  readonly peer: string
  /** Says what is awaited, and by which caller. */
  readonly topic: string
  /** How many answers the work has had on its socket. It may ask first, and then only publish. */
  readonly turn: number
}

interface Scores {
  overall: number
  readonly byTurn: number[]
}

export class Expectations {
  readonly #peers = new Map<string, Map<string, Scores>>()

  of({ peer, topic, turn }: Occasion): Expectation {
    const scores = this.#peers.get(peer)?.get(topic)
    if (scores === undefined) return 'unknown'
    return (scores.byTurn[Math.min(turn, TURNS_MAX)] ?? scores.overall) > 0 ? 'answer' : 'silence'
  }

  /** Whether any work usually gets answers from this peer. */
  isReliedOn(peer: string): boolean {
    return [...(this.#peers.get(peer)?.values() ?? [])].some(({ overall }) => overall > 0)
  }

  learn({ peer, topic, turn }: Occasion, seen: keyof typeof SCORE_AFTER): void {
    const scores = this.#peers.get(peer)?.get(topic) ?? this.#add(peer, topic)
    const next = (score = 0) => Math.max(SCORE_MIN, Math.min(SCORE_MAX, SCORE_AFTER[seen](score)))
    const index = Math.min(turn, TURNS_MAX)
    scores.overall = next(scores.overall)
    scores.byTurn[index] = next(scores.byTurn[index])
  }

  #add(peer: string, topic: string): Scores {
    const topics = this.#peers.get(peer) ?? new Map<string, Scores>()
    const scores = { overall: 0, byTurn: [] }
    trim(topics.set(topic, scores), TOPICS_MAX)
    trim(this.#peers.set(peer, topics), PEERS_MAX)
    return scores
  }
}

function trim(map: Map<string, unknown>, sizeMax: number): void {
  if (map.size > sizeMax) map.delete(map.keys().next().value as string)
}
