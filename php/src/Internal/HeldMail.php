<?php

declare(strict_types=1);

namespace Nemcon\Laravel\Internal;

use Illuminate\Mail\Events\MessageSending;
use Illuminate\Mail\Events\MessageSent;
use Illuminate\Mail\SentMessage;
use Nemcon\Laravel\Nemcon;
use Symfony\Component\Mime\Part\TextPart;

/**
 * Sends a request's mail after the commit.
 *
 * @internal
 */
final class HeldMail
{
    public static function hold(MessageSending $event): ?bool
    {
        if (!Current::$part) {
            return null;
        }
        $mailers = (fn () => $this->mailers)->call(app('mail.manager'));
        // Laravel 8 does not name the mailer.
        $mailer = $mailers[$event->data['mailer'] ?? (count($mailers) === 1 ? key($mailers) : '')] ?? null;
        $mailer ?? Current::$part->refuse("A mail's mailer is not known. Send it in DB::afterCommit.");
        $message = self::copyOf($event->message);
        Nemcon::afterCommit(function () use ($mailer, $event, $message) {
            if (method_exists($mailer, 'getSwiftMailer')) {
                $mailer->getSwiftMailer()->send($message);
                event(new MessageSent($message, $event->data));
            } elseif ($sent = $mailer->getSymfonyTransport()->send($message)) {
                event(new MessageSent(new SentMessage($sent), $event->data));
            }
        });
        return false;
    }

    /** The copy has the contents of its attachments, since the request may delete their files. */
    private static function copyOf(object $message): object
    {
        if (!$message instanceof \Swift_Message) {
            // Symfony has no public way to read an attachment's file in.
            $readIn = static fn ($part) => [$part->body, $part->seekable] = [$part->getBody(), null];
            foreach ($message->getAttachments() as $part) {
                $readIn->bindTo(null, TextPart::class)($part);
            }
            return unserialize(serialize($message));
        }
        foreach ($message->getChildren() as $child) {
            if ($child instanceof \Swift_Mime_Attachment) {
                $child->setBody($child->getBody());
            }
        }
        return clone $message;
    }
}
