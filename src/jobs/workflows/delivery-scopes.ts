import { type HiddenField, hiddenField, type WorkScope } from '../../core/base/index.ts'

/** The scope of each delivery of a run, by its message. It is unset if the call graph is off. */
export const deliveryScopes: HiddenField<object, WorkScope> = /* @__PURE__ */ hiddenField()
