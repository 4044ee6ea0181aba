/**
 * Equal-cost multipath routing rotates over several equally cheap paths to a destination that share
 * no edge.
 *
 * Each destination has its own rotation, so that traffic to one destination does not change the
 * path to another.
 */
import type { FederationGraph } from '../graph/federation-graph.ts'
import { conditionsKey, meetsConditions, type PathConditions } from '../graph/path-conditions.ts'
import type { Path, PathRouter } from '../graph/path-router.ts'
import { ROTATIONS_MAX } from './constants.ts'

interface Rotation {
  /** The version of the graph for which the paths are valid. */
  readonly version: number
  readonly paths: readonly Path[]
  turn: number
}

const NO_CONDITIONS: PathConditions = {}

export class EqualCostPaths {
  readonly #graph: FederationGraph
  readonly #router: PathRouter
  readonly #source: string
  readonly #pathsMax: number
  /**
   * The rotations, keyed by hop limit, destination and conditions, with the least recently computed
   * first.
   */
  readonly #rotations = new Map<string, Rotation>()

  /** @param pathsMax The maximum number of paths in a rotation. A value of 1 disables rotation. */
  constructor(graph: FederationGraph, router: PathRouter, source: string, pathsMax: number) {
    this.#graph = graph
    this.#router = router
    this.#source = source
    this.#pathsMax = pathsMax
  }

  /**
   * Returns the next path in the rotation among those that meet the conditions. The rotation
   * advances only if `takesTurn` is true.
   */
  next(
    target: string,
    hopsMax: number,
    conditions: PathConditions,
    takesTurn: boolean,
  ): Path | undefined {
    if (this.#pathsMax <= 1)
      return this.#router.findOptimalPath(this.#source, target, hopsMax, conditions)
    let rotation = this.#rotationOf(target, hopsMax, NO_CONDITIONS, '')
    if (rotation.paths.length === 0) return undefined
    let paths = rotation.paths.filter((path) => meetsConditions(path, conditions))
    if (paths.length === 0) {
      rotation = this.#rotationOf(
        target,
        hopsMax,
        conditions,
        conditionsKey(this.#graph, this.#source, conditions),
      )
      paths = [...rotation.paths]
    }
    const path = paths[rotation.turn % paths.length]
    if (takesTurn) rotation.turn++
    return path
  }

  #rotationOf(
    target: string,
    hopsMax: number,
    conditions: PathConditions,
    conditionsText: string,
  ): Rotation {
    const key = `${hopsMax}\0${target}\0${conditionsText}`
    const { version } = this.#graph
    const known = this.#rotations.get(key)
    if (known?.version === version) return known
    if (known !== undefined) this.#rotations.delete(key)
    else if (this.#rotations.size >= ROTATIONS_MAX)
      this.#rotations.delete(this.#rotations.keys().next().value as string)
    const paths = this.#router.findEqualCostPaths(
      this.#source,
      target,
      this.#pathsMax,
      hopsMax,
      conditions,
    )
    const rotation = { version, paths, turn: known?.turn ?? 0 }
    this.#rotations.set(key, rotation)
    return rotation
  }
}
