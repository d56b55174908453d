import type { ComponentChildren } from 'preact'
import { withWords } from '../../ui/page-words.ts'
import { adminFirstStepsEn } from '../../ui/words/admin-first-steps-en.ts'
import { adminFirstStepsZhCN } from '../../ui/words/admin-first-steps-zh-CN.ts'
import type { AdminKey } from '../words.ts'
import { EmptyState } from './section.tsx'

type Key = keyof typeof adminFirstStepsEn
type FeatureOf<Each> = Each extends `first_step.${infer Name}_text` ? Name : never
export type Feature = FeatureOf<Key>

export const useFirstStepWords = withWords<Key, AdminKey>(adminFirstStepsEn, adminFirstStepsZhCN)

interface FirstStepProps {
  feature: Feature
  addLabel: AdminKey
  /** Omit it if the user cannot add anything. */
  onAdd?: (() => void) | undefined
  /** Examples to start from. */
  children?: ComponentChildren
}

/** Explains an empty page, and offers to add its first item. */
export function FirstStep({ feature, addLabel, onAdd, children }: FirstStepProps) {
  const t = useFirstStepWords()
  return (
    <EmptyState title={t(`first_step.${feature}`)} text={t(`first_step.${feature}_text`)}>
      {children}
      {onAdd && (
        <button type="button" class="btn primary" onClick={onAdd}>
          {t(addLabel)}
        </button>
      )}
    </EmptyState>
  )
}

export function Example({ title, text, onPick }: { title: string; text: string; onPick: () => void }) {
  return (
    <button type="button" class="btn example" onClick={onPick}>
      <b>{title}</b> <span class="muted">{text}</span>
    </button>
  )
}
