/** UI strings for the dialog that corrects many letters. @satisfies {import('./texts.js').Texts} */
export const correctionTexts = {
  'correct.title': ['Correct and redrive letters', 'Corrigir e reenviar mensagens'],
  'correct.lead': [
    'Each letter keeps its original in its history. Write one rule on each line.',
    'Cada mensagem mantém o original no histórico. Escreva uma regra por linha.',
  ],
  'correct.would': ['{is|are} selected.', '{está selecionada|estão selecionadas}.'],
  'correct.submit': ['Correct and redrive {n}', 'Corrigir e reenviar {n}'],
  'correct.no-rules': ['Enter a rule to see what it changes.', 'Digite uma regra para ver o que ela muda.'],
  'correct.rename': ['Rename fields', 'Renomear campos'],
  'correct.rename.hint': ['Write OLD=NEW.', 'Escreva ANTIGO=NOVO.'],
  'correct.set': ['Set fields', 'Definir campos'],
  'correct.set.hint': [
    'FIELD=VALUE keeps the type. FIELD:=JSON chooses it.',
    'CAMPO=VALOR mantém o tipo. CAMPO:=JSON o escolhe.',
  ],
  'correct.unset': ['Remove fields', 'Remover campos'],
  'correct.unset.hint': ['Write body.PATH or header.NAME.', 'Escreva body.CAMINHO ou header.NOME.'],
  'correct.examples': ['Differences, for example', 'Diferenças, por exemplo'],
  'correct.before': ['Before', 'Antes'],
  'correct.after': ['After', 'Depois'],
  'correct.missing': ['(missing)', '(ausente)'],
  'correct.refusals': ['Cannot be corrected, and will stay dead', 'Não podem ser corrigidas e continuarão mortas'],
  'correct.unchecked': [
    'The rules were not tried on {n} {letter|letters}, because they are too many.',
    'As regras não foram testadas em {n} {mensagem|mensagens}, pois são muitas.',
  ],
};
