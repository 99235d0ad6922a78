/** UI strings for known causes. @satisfies {import('./texts.js').Texts} */
export const knownTexts = {
  'known.title': ['Known causes', 'Causas conhecidas'],
  'known.none': [
    'None. The letters of a known cause do not alert anyone.',
    'Nenhuma. As mensagens de uma causa conhecida não alertam ninguém.',
  ],
  'known.add': ['Add a known cause', 'Adicionar causa conhecida'],
  'known.lead': [
    'Its letters, present and future, stay in the lists, but do not alert anyone until it ends or escalates.',
    'Suas mensagens, atuais e futuras, ficam nas listas, mas não alertam ninguém até que ela termine ou se agrave.',
  ],
  'known.where': ['Conditions', 'Condições'],
  'known.where.hint': [
    'One on each line, such as body.to~@test. Without any, it covers all letters of the queue.',
    'Uma por linha, como body.to~@test. Sem nenhuma, ela cobre todas as mensagens da fila.',
  ],
  'known.note': ['Note', 'Nota'],
  'known.note.missing': ['Say why these letters are harmless.', 'Diga por que estas mensagens são inofensivas.'],
  'known.for': ['Duration', 'Duração'],
  'known.for.hint': ['Such as 12h or 7d, up to 90d.', 'Como 12h ou 7d, até 90d.'],
  'known.limit': ['Escalates above', 'Agrava-se acima de'],
  'known.limit.hint': [
    'Such as 20/h. By default, at ten times its rate so far.',
    'Como 20/h. Por padrão, dez vezes a sua taxa até agora.',
  ],
  'known.effect': ['Its letters', 'Suas mensagens'],
  'known.effect.keep': ['Keep their retries', 'Mantêm as novas tentativas'],
  'known.effect.no_retry': ['Get no retries', 'Não têm novas tentativas'],
  'known.effect.discard': ['Are discarded', 'São descartadas'],
  'known.added': ['The known cause covers {n} {letter|letters}.', 'A causa conhecida cobre {n} {mensagem|mensagens}.'],
  'known.all': ['All letters', 'Todas as mensagens'],
  'known.cause': ['cause {id}', 'causa {id}'],
  'known.letters': [
    'Dead: {dead}. Retrying: {retrying}. Discarded: {discarded}.',
    'Mortas: {dead}. A repetir: {retrying}. Descartadas: {discarded}.',
  ],
  'known.active': [
    'By {actor}, until {time}. Escalates above {limits}.',
    'Por {actor}, até {time}. Agrava-se acima de {limits}.',
  ],
  'known.escalated': [
    'Escalated above {limits}. Its letters count again until you add it again.',
    'Agravou-se acima de {limits}. Suas mensagens voltam a contar até que você a adicione de novo.',
  ],
  'known.ended': ['Ended on {time}.', 'Terminou em {time}.'],
  'known.renew': ['Add again', 'Adicionar de novo'],
  'known.remove': ['Remove', 'Remover'],
  'known.remove.lead': [
    'Its dead letters will count and notify again. Discarded ones stay discarded.',
    'Suas mensagens mortas voltarão a contar e a notificar. As descartadas continuam descartadas.',
  ],
  'known.removed': ['The known cause was removed.', 'A causa conhecida foi removida.'],
};
