/**
 * The workflows of an application. Its code defines them on a node that is only a placeholder, so
 * whatever else it does with that node has no effect.
 */

import {
  createRealEnv,
  type DefaultFlags,
  type DefaultsRelease,
  defaultFlagsOf,
  silentLog,
} from '../../core/base/index.ts'
import type { Contract } from '../../core/client/contract/contract.ts'
import { InvalidOptionError } from '../../core/wire/index.ts'
import { HOOK_SLOT } from '../client/hooks/hook-slot.ts'
import type { EncryptionOptions } from '../encryption/index.ts'
import { checkStepOptions, checkWorkflowOptions } from '../workflows/check-workflow-options.ts'
import type { RunDeps } from '../workflows/open-step.ts'
import type { Definition } from '../workflows/run-driver.ts'
import type { WorkflowOptions } from '../workflows/workflow-api.ts'
import { type ResolvedWorkflow, resolveWorkflow } from '../workflows/workflow-defaults.ts'
import { createPlaceholder } from './placeholder.ts'
import type { RunExport } from './run-export.ts'

export interface NodeOptions {
  readonly contract?: Contract | undefined
  readonly encryption?: EncryptionOptions | undefined
  /** With `as exported`, they are inferred from the queue of the exported run. */
  readonly defaults?: DefaultsRelease | 'as exported' | null | undefined
}

/** A workflow as a worker would run it. */
export interface DefinedWorkflow extends ResolvedWorkflow {
  readonly define: Definition
  readonly checks: RunDeps['client']['checks']
}

interface Defined extends Omit<DefinedWorkflow, 'flags'>, Pick<NodeOptions, 'defaults'> {}

export class WorkflowCode {
  readonly #workflows = new Map<string, Defined>()
  /** The keys of the application, with which a command can read its runs from the database. */
  encryption: EncryptionOptions | undefined

  get names(): string[] {
    return [...this.#workflows.keys()]
  }

  /** Returns what the application gets in place of a node or a client. */
  createNode({ contract, defaults, encryption }: NodeOptions): unknown {
    this.encryption ??= encryption
    const checks = contract?.createChecks(createRealEnv({ log: silentLog }))
    const workflow = (name: string, define: Definition, options: WorkflowOptions = {}) => {
      checkWorkflowOptions('workflow', options)
      checkStepOptions(options.steps ?? {})
      this.#workflows.set(name, { define, options, checks, defaults })
      return node
    }
    // No hook runs in a replay, because it may have effects.
    const node = createPlaceholder(() => {}, { workflow, [HOOK_SLOT]: {} })
    return node
  }

  /** @throws {InvalidOptionError} If the code does not define the workflow of this run. */
  workflowOf({ unwinds, workflow: name }: RunExport): DefinedWorkflow {
    const workflow = this.#workflows.get(name)
    if (workflow === undefined)
      throw new InvalidOptionError(
        `the run belongs to workflow '${name}', and the code defines ${this.names.length === 0 ? 'no workflow' : `only [${this.names.join(', ')}]`}: pass the code that calls workflow('${name}', …)`,
      )
    const { defaults, options } = workflow
    const flags =
      defaults === 'as exported' ? inferredFlags(options, unwinds) : defaultFlagsOf(defaults)
    return { ...workflow, ...resolveWorkflow(options, flags) }
  }
}

/**
 * A queue that unwinds although its workflow does not ask for that shows that the program has
 * `defaults`. If the workflow chooses for itself, nothing shows it, and errors keep all their
 * facts.
 */
function inferredFlags({ cancellation }: WorkflowOptions, unwinds: boolean): DefaultFlags {
  if (cancellation === undefined) return defaultFlagsOf(unwinds ? '0.6' : null)
  return { ...defaultFlagsOf(null), keepsNumericCodes: true }
}
