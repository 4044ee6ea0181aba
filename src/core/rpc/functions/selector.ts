/**
 * The requirements of a command, in the form in which the registry and the catalog are searched.
 */
import { parseConstraint, type VersionConstraint } from '../../base/index.ts'
import type { Command } from '../../wire/index.ts'

/** Describes the function that a command needs. */
export interface Selector {
  readonly fun: string
  readonly functionId: string | null
  readonly constraint: VersionConstraint | null
  readonly constraintText: string | null
  readonly resources: readonly string[]
  readonly targetCluster: string | null
  /** The command itself, whose arguments can tie it to this cluster. */
  readonly command?: Command
}

/** @throws {ConstraintError} If the version constraint is malformed. */
export function selectorOf(cmd: Command): Selector {
  return {
    fun: cmd.fun,
    functionId: cmd.function_id,
    constraint: cmd.version_constraint === null ? null : constraintOf(cmd.version_constraint),
    constraintText: cmd.version_constraint,
    resources: cmd.locs,
    targetCluster: cmd.target_cluster,
    command: cmd,
  }
}

/**
 * Thrown for a malformed version constraint. It has the error name that callers of the Python
 * implementation expect.
 */
class ConstraintError extends Error {
  override readonly name = 'ValueError'
  readonly code = 'invalid_version_constraint'
}

function constraintOf(text: string): VersionConstraint {
  try {
    return parseConstraint(text)
  } catch (error) {
    throw new ConstraintError((error as Error).message, { cause: error })
  }
}
