/** The forms in which a kept span leaves its node. */
import type { ErrorForms, NestedStep } from '../../base/index.ts'
import type { KeptSpan, WorkSpan } from '../../wire/index.ts'
import { keptError } from '../errors/error-forms.ts'

const ERROR_CHARACTERS_MAX = 300

/** A step may fail after its span was added, so errors lose their values when the span is read. */
export function withErrorsInForm(span: KeptSpan, errors: ErrorForms): KeptSpan {
  const measured = <Part extends { readonly error: string }>(part: Part): Part =>
    part.error ? { ...part, error: keptError(errors, part.error, ERROR_CHARACTERS_MAX) } : part
  const steps = span.steps.map((step) =>
    measured(step.unlisted ? { ...step, unlisted: step.unlisted.map(measured) } : step),
  )
  return { ...measured(span), steps }
}

/** Whether a span has something that only an operator of the node may see. */
export function hasDetails({ attributes, stack, steps }: KeptSpan): boolean {
  return (
    (attributes ?? stack) !== undefined ||
    steps
      .flatMap((step) => [step, ...(step.unlisted ?? [])])
      .some(({ line, statement }) => (line ?? statement) !== undefined)
  )
}

export function withoutDetails({ attributes: _, stack: __, ...span }: KeptSpan): KeptSpan {
  return { ...span, steps: span.steps.map(plainStep) }
}

/** Returns the members that any reader may see. */
export function plainSpan(span: KeptSpan): WorkSpan {
  const { at, error, forwarded, id, ms, name, step_id, steps } = span
  const links = { ...(step_id !== undefined && { step_id }), ...(forwarded && { forwarded }) }
  return { id, name, at, ms, error, steps: steps.map(plainStep), ...links }
}

function plainStep({ line: _, statement: __, ...step }: NestedStep): NestedStep {
  const unlisted = step.unlisted?.map(({ line: _, statement: __, ...group }) => group)
  return unlisted === undefined ? step : { ...step, unlisted }
}
