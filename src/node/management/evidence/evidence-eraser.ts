/**
 * Removes the errors of erased work from a node's memory, and from a storage of its own. In
 * PostgreSQL, the process that erases rewrites the stored evidence of the whole cluster afterwards.
 */
import {
  eraseStored,
  localEvidencePairs,
  SURVEYED_SECONDS,
  surveyPacked,
  surveyStored,
} from '../../../core/storage/index.ts'
import {
  ErasedErrors,
  type ErasedWork,
  type ErrorErasure,
  type ErrorSurvey,
  ErrorSurveyor,
  type EvidenceHolder,
  type Log,
} from '../../../core/telemetry/index.ts'
import type { NodeHost } from '../../host/index.ts'
import type { OwnWork } from '../work/own-work.ts'
import { inBatches } from '../work/work-query.ts'
import type { EvidenceKeeper } from './evidence-keeper.ts'

export interface EvidenceEraserDeps {
  readonly host: NodeHost
  readonly log: Log
  readonly keeper: Pick<EvidenceKeeper, 'erase'>
  readonly history: OwnWork
}

export class EvidenceEraser implements EvidenceHolder {
  readonly #deps: EvidenceEraserDeps

  /** The questions that nodes ask each other, by name. */
  readonly answers = {
    surveyErrors: (work: ErasedWork, cluster?: string) =>
      this.#isOwn(cluster) ? this.survey(work) : undefined,
    /** Returns why it has failed, or an empty text. */
    eraseErrors: async (erasure: ErrorErasure, cluster?: string) => {
      if (!this.#isOwn(cluster)) return undefined
      try {
        await this.erase(erasure)
        const storage = this.#deps.host.storage.open()
        if (storage !== undefined && 'rewriteFiles' in storage) await storage.rewriteFiles?.()
        return ''
      } catch (error) {
        return String(error)
      }
    },
  }

  constructor(deps: EvidenceEraserDeps) {
    this.#deps = deps
  }

  async survey(work: ErasedWork): Promise<ErrorSurvey> {
    const { history, host } = this.#deps
    const surveyor = new ErrorSurveyor(work)
    surveyor.read(host.work.examples.all())
    const hours = history.periods().filter(({ seconds }) => seconds === SURVEYED_SECONDS)
    await inBatches(hours, (batch) => batch.map(({ packed }) => surveyPacked(packed, surveyor)))
    const pairs = this.#ownPairs()
    if (pairs !== undefined) await surveyStored(pairs, surveyor)
    return surveyor.survey
  }

  async erase(erasure: ErrorErasure): Promise<void> {
    const { history, host, keeper, log } = this.#deps
    const erased = new ErasedErrors(erasure)
    erased.eraseIn(log.lines())
    host.work.erasures.add(erased)
    await history.eraseErrors(erased)
    const pairs = this.#ownPairs()
    await keeper.erase(erased, async () => pairs && eraseStored(pairs, erased))
  }

  #isOwn(cluster: string | undefined): boolean {
    return cluster === this.#deps.host.settings.clusterId
  }

  #ownPairs() {
    const { env, storage } = this.#deps.host
    const opened = storage.open()
    if (opened === undefined || 'shared' in opened) return undefined
    return localEvidencePairs(opened.keys, () => env.clock.wall() * 1000)
  }
}
