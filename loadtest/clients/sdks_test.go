package clients

import (
	"context"
	"encoding/base64"
	"errors"
	"net/http"
	"strings"

	"github.com/anthropics/anthropic-sdk-go"
	anthropicoption "github.com/anthropics/anthropic-sdk-go/option"
	"github.com/openai/openai-go/v3"
	"github.com/openai/openai-go/v3/option"
	"github.com/openai/openai-go/v3/responses"
	"google.golang.org/genai"
)

// connection is all that the SDKs are told. The client only observes responses, so that retries and
// timeouts are the defaults.
type connection struct {
	url, token string
	client     *http.Client
}

// send makes the call with its provider's SDK, and returns the text that has arrived.
func (c *modelCall) send(ctx context.Context, to connection) (string, error) {
	switch {
	case c.provider == "anthropic":
		return c.sendMessage(ctx, to)
	case c.provider == "gemini":
		return c.sendContent(ctx, to)
	case c.asResponses:
		return c.sendResponse(ctx, to)
	}
	return c.sendChat(ctx, to)
}

func (c *modelCall) encodedPicture() string { return base64.StdEncoding.EncodeToString(c.picture) }

// stopsAt reports whether the reader leaves a stream after that text.
func (c *modelCall) stopsAt(text string) bool {
	return c.ending == stopped && text == strings.Join(c.output, "")
}

func readStream[E any](c *modelCall, s interface {
	Next() bool
	Current() E
	Err() error
	Close() error
}, textOf func(E) string,
) (text string, err error) {
	for !c.stopsAt(text) && s.Next() {
		text += textOf(s.Current())
	}
	return text, errors.Join(s.Err(), s.Close())
}

func (to connection) openAI() openai.Client {
	return openai.NewClient(option.WithBaseURL(to.url), option.WithAPIKey(to.token), option.WithHTTPClient(to.client))
}

func (c *modelCall) sendChat(ctx context.Context, to connection) (string, error) {
	parts := []openai.ChatCompletionContentPartUnionParam{openai.TextContentPart(c.text())}
	if c.picture != nil {
		parts = append(parts, openai.ImageContentPart(openai.ChatCompletionContentPartImageImageURLParam{URL: "data:image/jpeg;base64," + c.encodedPicture()}))
	}
	client, p := to.openAI(), chat("any")
	p.Messages[0], p.MaxCompletionTokens = openai.UserMessage(parts), openai.Int(int64(c.maxTokens))
	if c.ending == plain {
		completion, err := client.Chat.Completions.New(ctx, p)
		if err != nil {
			return "", err
		}
		return completion.Choices[0].Message.Content, nil
	}
	if c.ending == streamed {
		p.StreamOptions.IncludeUsage = openai.Bool(true)
	}
	return readStream(c, client.Chat.Completions.NewStreaming(ctx, p), func(chunk openai.ChatCompletionChunk) string {
		if len(chunk.Choices) == 0 {
			return ""
		}
		return chunk.Choices[0].Delta.Content
	})
}

func (c *modelCall) sendResponse(ctx context.Context, to connection) (string, error) {
	parts := responses.ResponseInputMessageContentListParam{responses.ResponseInputContentParamOfInputText(c.text())}
	if c.picture != nil {
		image := responses.ResponseInputImageParam{ImageURL: openai.String("data:image/jpeg;base64," + c.encodedPicture())}
		parts = append(parts, responses.ResponseInputContentUnionParam{OfInputImage: &image})
	}
	client, p := to.openAI(), responses.ResponseNewParams{Model: "any", MaxOutputTokens: openai.Int(int64(c.maxTokens))}
	p.Input.OfInputItemList = responses.ResponseInputParam{responses.ResponseInputItemParamOfMessage(parts, responses.EasyInputMessageRoleUser)}
	if c.ending == plain {
		response, err := client.Responses.New(ctx, p)
		if err != nil {
			return "", err
		}
		return response.OutputText(), nil
	}
	return readStream(c, client.Responses.NewStreaming(ctx, p), func(event responses.ResponseStreamEventUnion) string { return event.Delta })
}

func (c *modelCall) sendMessage(ctx context.Context, to connection) (string, error) {
	parts := []anthropic.ContentBlockParamUnion{anthropic.NewTextBlock(c.text())}
	if c.picture != nil {
		parts = append(parts, anthropic.NewImageBlockBase64("image/jpeg", c.encodedPicture()))
	}
	client := anthropic.NewClient(anthropicoption.WithBaseURL(to.url), anthropicoption.WithAPIKey(to.token), anthropicoption.WithHTTPClient(to.client))
	p := anthropic.MessageNewParams{Model: "any", MaxTokens: int64(c.maxTokens), Messages: []anthropic.MessageParam{anthropic.NewUserMessage(parts...)}}
	if c.ending == plain {
		message, err := client.Messages.New(ctx, p)
		if err != nil {
			return "", err
		}
		return message.Content[0].Text, nil
	}
	return readStream(c, client.Messages.NewStreaming(ctx, p), func(event anthropic.MessageStreamEventUnion) string { return event.Delta.Text })
}

func (c *modelCall) sendContent(ctx context.Context, to connection) (text string, err error) {
	client, err := genai.NewClient(ctx, &genai.ClientConfig{
		APIKey: to.token, Backend: genai.BackendGeminiAPI, HTTPClient: to.client, HTTPOptions: genai.HTTPOptions{BaseURL: to.url},
	})
	if err != nil {
		return "", err
	}
	contents, settings := genai.Text(c.text()), &genai.GenerateContentConfig{MaxOutputTokens: int32(c.maxTokens)}
	if c.picture != nil {
		contents[0].Parts = append(contents[0].Parts, genai.NewPartFromBytes(c.picture, "image/jpeg"))
	}
	if c.ending == plain {
		response, err := client.Models.GenerateContent(ctx, "any", contents, settings)
		if err != nil {
			return "", err
		}
		return response.Text(), nil
	}
	for chunk, err := range client.Models.GenerateContentStream(ctx, "any", contents, settings) {
		if err != nil {
			return text, err
		}
		text += chunk.Text()
		if c.stopsAt(text) {
			break
		}
	}
	return text, nil
}
