import { testAnswerStories } from './answer-stories.ts'

testAnswerStories(() => [7, 8])
